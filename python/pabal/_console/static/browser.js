// The console in a browser's tab. It polls, because a held connection for each tab would use up
// the six that a browser allows, and it rests while the tab is hidden.

import { View } from "./page.js";

const TOKEN = `pabal-token ${location.pathname}`; // Behind a proxy, consoles share an origin.
const TAB = String(Math.random());
const RETRY_SECONDS = 2;
const PATIENCE_MS = 10000; // A suspended process or a dead tunnel refuses nothing.
const UNKNOWN_OUTCOME =
  "The console's answer was lost, so this may have been done. Check before you press again.";

class NoAnswer extends Error {}

let shown = { address: "", version: "" };
let turn = 0; // Counts the refreshes, so that an answer that was overtaken is ignored.
let timer = 0;
/** @type {Map<string, number>} How far the viewer had scrolled, for Back and Forward. */
const places = new Map();

/**
 * @param {string} path
 * @param {object} message
 * @param {AbortSignal} [signal]
 */
async function post(path, message, signal) {
  const headers = { "Pabal-Token": localStorage.getItem(TOKEN) ?? "" };
  const body = JSON.stringify({ ...message, tab: TAB });
  const response = await fetch(path, { method: "POST", headers, body, signal })
    .catch(() => Promise.reject(new NoAnswer("the console does not answer; is it still running?")));
  const answer = await response.json().catch(() => {
    throw new NoAnswer(`a proxy answers with ${response.status}; is the console still running?`);
  });
  if (!response.ok) throw new Error(answer.message);
  return answer;
}

/** Moves a token from the address to the origin's storage, where the history does not have it. */
async function logIn() {
  const [, kind, secret] = /^#(token|code)=([\w-]+)$/.exec(location.hash) ?? [];
  if (!kind) return;
  history.replaceState(null, "", "#/");
  if (kind === "token" && localStorage.getItem(TOKEN)) {
    // The address may be that of an earlier console at this port.
    const isLoggedIn = await post("page", { address: "#/", version: "" }).catch(() => false);
    if (isLoggedIn) return;
  }
  const token = kind === "token" ? secret : (await post("token", { code: secret })).token;
  localStorage.setItem(TOKEN, token);
}

async function refresh() {
  clearTimeout(timer);
  const mine = ++turn;
  let interval = RETRY_SECONDS;
  try {
    await logIn();
    const address = location.hash || "#/";
    const version = address === shown.address ? shown.version : "";
    // @ts-ignore: Debian's TypeScript is older than AbortSignal.timeout.
    const page = await post("page", { address, version }, AbortSignal.timeout(PATIENCE_MS));
    if (mine !== turn) return;
    places.set(shown.address, scrollY);
    if (page.html) view.show(address, page.html);
    if (address.split("?")[0] !== shown.address.split("?")[0]) scrollTo(0, places.get(address) ?? 0);
    view.warn("");
    document.title = `${page.title} · pabal`;
    shown = { address, version: page.version };
    interval = page.interval;
  } catch (error) {
    if (mine !== turn) return;
    view.warn(`Not live: ${error instanceof Error ? error.message : error}`);
  }
  if (!document.hidden) timer = setTimeout(refresh, 1000 * interval);
}

const view = new View(document.body, {
  go(address, replace) {
    places.delete(address);
    if (replace) history.replaceState(null, "", address);
    else if (address !== location.hash) history.pushState(null, "", address);
    refresh();
  },
  async act(name, fields) {
    try {
      return await post("action", { name, fields });
    } catch (error) {
      throw error instanceof NoAnswer ? new Error(UNKNOWN_OUTCOME) : error;
    } finally {
      refresh();
    }
  },
});

history.scrollRestoration = "manual"; // The browser would scroll before the page has arrived.
addEventListener("hashchange", refresh);
document.addEventListener("visibilitychange", () => document.hidden || refresh());
refresh();
