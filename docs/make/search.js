// The site's search. It replaces Zensical's worker, answers the same messages, and ranks the
// sections with lunr, which website.py puts in front of this file.
//
// Zensical shows a section only if it has every word of the query, and has no stemmer, so one word
// that the answer lacks hides it. lunr ranks every section that has any of the words (BM25). The
// worker's messages are not a public interface, so Zensical's version is pinned, and a test types
// into the search box. A query without an answer shows weak results instead of none.

/**
 * @typedef {{location: string, title: string, text: string, path: string[]}} Section
 * @typedef {{word: string, start: number, end: number}} Token
 * @typedef {{ref: number, matchData: {metadata: object}}} Result
 */

const [SET_UP, READY, QUERY, RESULTS] = [0, 1, 2, 3];
const MOST_RESULTS = 30;
// A shorter word resembles too many others, and lunr runs out of memory on a very long one.
const CORRECTABLE_WORD = /^.{4,50}$/;
// Captures a word, or a name such as max.poll.records. HTML tags and entities are skipped.
const NAME = /<[^>]*>|&#?\w+;|([\p{L}\p{N}]+(?:[._-]+[\p{L}\p{N}]+)*)/gu;
const WORD_OF_NAME = /\p{Lu}+(?!\p{Ll})|\p{Lu}?\p{Ll}+|\p{N}+|\p{L}+/gu;
// The whole manual is about these, so they tell as little as "how" or "the".
const SUBJECTS = ["apache", "kafka", "pabal", "python"];

const lunr = /** @type {any} */ (globalThis).lunr;

/** @param {string} word */
function stemOf(word) {
  return String(lunr.stemmer(new lunr.Token(word)));
}

/** @param {string} word */
function isCommon(word) {
  return SUBJECTS.includes(word) || !lunr.stopWordFilter(word);
}

/**
 * Returns the words of a text. A name of several words also counts as a whole, so that
 * UnknownTopic and UNKNOWN_TOPIC find each other before they find "topic".
 * @param {string} html
 * @returns {Token[]}
 */
function tokensOf(html) {
  return [...html.matchAll(NAME)].flatMap(({ 1: name = "", index: start = 0 }) => {
    const tokens = [...name.matchAll(WORD_OF_NAME)].map(({ 0: word, index = 0 }) => ({
      word: word.toLowerCase(),
      start: start + index,
      end: start + index + word.length,
    }));
    const whole = { word: tokens.map(({ word }) => word).join(""), start, end: start };
    return tokens.length > 1 ? [...tokens, whole] : tokens;
  });
}

/**
 * Returns where the page should mark the stems in a field of a section.
 * @param {Section} section
 * @param {"title" | "text"} field
 * @param {string[]} stems
 */
function marksOf(section, field, stems) {
  const ranges = tokensOf(section[field])
    .filter(({ start, end }) => start < end)
    .filter(({ word }) => !isCommon(word) && stems.includes(stemOf(word)))
    .map(({ start, end }) => ({ start, end, value: end - start }));
  return { field, value: { highlight: { ranges } } };
}

/**
 * Returns whether a section is the reference's entry for a command, or for a name such as Cluster,
 * send_many or consumer.poll(). A plain word, such as "flush", does not count as a name.
 * @param {Section} section
 * @param {string} input
 */
function isEntryOf({ location }, input) {
  const address = location.replace("#", ".");
  const ending = `.${input.replace("()", "").replaceAll(" ", "-")}`;
  if (/\.|^pabal /.test(input)) return address.toLowerCase().endsWith(ending.toLowerCase());
  return /^[A-Z]|[_(]/.test(input) && address.endsWith(ending);
}

class Search {
  #sections;
  #index;

  /** @param {Section[]} sections */
  constructor(sections) {
    const builder = new lunr.Builder();
    builder.tokenizer = (/** @type {string} */ html) =>
      tokensOf(html).map(({ word }) => new lunr.Token(stemOf(word)));
    builder.field("title", { boost: 2 });
    builder.field("page");
    builder.field("text");
    builder.b(0.3); // Otherwise the API's many short entries would outrank whole answers.
    sections.forEach(({ location, title, text, path }, id) => {
      const boost = location.startsWith("guides/") ? 2 : 1;
      builder.add({ id, title, text, page: path[path.length - 1] }, { boost });
    });
    this.#sections = sections;
    this.#index = builder.build();
  }

  /**
   * Returns the sections that have any word of the input, the best one first.
   * @param {string} input
   */
  find(input) {
    const words = tokensOf(input.replace(/[<&]/g, " ")).map(({ word }) => word);
    if (words.length === 0) return [];
    /** @type {Result[]} */
    const found = this.#index.query((/** @type {any} */ query) => {
      for (const clause of words.flatMap((word) => this.#clausesOf(word))) query.clause(clause);
    });
    // If the input is one name, its entry comes first, and then the sections with the whole name.
    const whole = input.includes(" ") ? "" : stemOf(words[words.length - 1]);
    const rankOf = (/** @type {Result} */ { ref, matchData }) =>
      isEntryOf(this.#sections[ref], input) ? 2 : Number(whole in matchData.metadata);
    found.sort((left, right) => rankOf(right) - rankOf(left));
    return found.slice(0, MOST_RESULTS).map(({ ref, matchData }) => {
      const [section, stems] = [this.#sections[ref], Object.keys(matchData.metadata)];
      const matches = [marksOf(section, "title", stems), marksOf(section, "text", stems)];
      return { id: Number(ref), matches };
    });
  }

  /** @param {string} word */
  #clausesOf(word) {
    const term = stemOf(word);
    if (term in this.#index.invertedIndex) return [{ term, boost: isCommon(word) ? 0.2 : 1 }];
    // The word may be unfinished or mistyped.
    return [
      { term: `${word}*`, boost: 0.3 },
      { term, boost: 0.3, editDistance: CORRECTABLE_WORD.test(word) ? 1 : 0 },
    ];
  }
}

let search = new Search([]);

self.onmessage = ({ data: { type, data } }) => {
  if (type === SET_UP) {
    search = new Search(data.items);
    self.postMessage({ type: READY });
  } else if (type === QUERY) {
    const items = search.find(data.input.trim());
    self.postMessage({ type: RESULTS, data: { items, pagination: { total: items.length } } });
  }
};
