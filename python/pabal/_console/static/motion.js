// Draws the lines of a live picture, and lets new records travel. An element names where its line
// or its record comes from in `data-line` or `data-from`: the `data-spot` of another element.

/** @typedef {{record: Element, delay: number, from: DOMRect, to: DOMRect}} Trip */

const TRAVEL_MS = 450;
const MOST_TRAVELLING = 40;
const SVG = "http://www.w3.org/2000/svg";

export class Motion {
  #root;
  #lines = document.createElementNS(SVG, "svg");
  /** @type {WeakMap<Element, number>} When each record has arrived, or will. */
  #arrivals = new WeakMap();
  #hasBegun = false;

  /** @param {HTMLElement} root */
  constructor(root) {
    this.#root = root;
    this.#lines.classList.add("lines");
    this.#lines.ariaHidden = "true";
    root.append(this.#lines);
    new ResizeObserver(() => this.#drawLines()).observe(root);
  }

  /** Follows a change of the page. */
  update() {
    const all = [...this.#root.querySelectorAll("[data-from]")];
    const fresh = new Set(all.filter((record) => !this.#arrivals.has(record)));
    const isCalm = matchMedia("(prefers-reduced-motion)").matches || document.hidden;
    const travels = this.#hasBegun && !isCalm && fresh.size <= MOST_TRAVELLING;
    // All boxes are measured before the first copy is added, which would need a new layout.
    const trips = travels ? [...fresh].flatMap((record) => this.#plan(record, fresh)) : [];
    for (const record of fresh) this.#arrivals.set(record, 0);
    this.#drawLines();
    for (const trip of trips) this.#travel(trip);
    this.#hasBegun = true;
  }

  /** @param {string | null} name */
  #spot(name) {
    return this.#root.querySelector(`[data-spot="${CSS.escape(name ?? "")}"]`);
  }

  /**
   * Returns an element's box within the root.
   * @param {Element} element
   */
  #box(element) {
    const [box, frame] = [element.getBoundingClientRect(), this.#root.getBoundingClientRect()];
    const x = box.x - frame.x - this.#root.clientLeft;
    return new DOMRect(x, box.y - frame.y - this.#root.clientTop, box.width, box.height);
  }

  #drawLines() {
    const paths = [...this.#root.querySelectorAll("[data-line]")].flatMap((end) => {
      const start = this.#spot(end.getAttribute("data-line"));
      if (!start) return [];
      const [from, to] = [this.#box(start), this.#box(end)];
      const left = this.#box(start.closest(".card") ?? start).right;
      const right = this.#box(end.closest(".card") ?? end).left;
      if (right <= left) return []; // In a narrow window, the cards are below each other.
      const [top, bottom] = [from.y + Math.min(from.height / 2, 56), to.y + to.height / 2];
      const middle = (left + right) / 2;
      const path = document.createElementNS(SVG, "path");
      const curve = `C${middle} ${top} ${middle} ${bottom} ${right} ${bottom}`;
      path.setAttribute("d", `M${from.right} ${top}H${left}${curve}H${Math.max(right, to.x - 4)}`);
      path.style.stroke = getComputedStyle(end).getPropertyValue("--group");
      return [path];
    });
    this.#lines.replaceChildren(...paths);
  }

  /**
   * Returns the trip of a new record. It begins when the record that it comes from has arrived.
   * @param {Element} record
   * @param {Set<Element>} fresh
   * @returns {Trip[]}
   */
  #plan(record, fresh) {
    if (!fresh.delete(record)) return [];
    this.#arrivals.set(record, 0);
    const origin = this.#spot(record.getAttribute("data-from"));
    if (!origin || !this.#isInView(record) || !this.#isInView(origin)) return [];
    const earlier = this.#plan(origin, fresh);
    const delay = Math.max(0, (this.#arrivals.get(origin) ?? 0) - performance.now());
    this.#arrivals.set(record, performance.now() + delay + TRAVEL_MS);
    return [...earlier, { record, delay, from: this.#box(origin), to: this.#box(record) }];
  }

  /** @param {Trip} trip */
  #travel({ record, delay, from, to }) {
    const copy = /** @type {HTMLElement} */ (record.cloneNode(true));
    for (const name of ["data-from", "data-spot", "title"]) copy.removeAttribute(name);
    copy.classList.add("travelling");
    copy.ariaHidden = "true";
    this.#root.append(copy);
    const top = from.y + Math.min(from.height - to.height, 80) / 2;
    const places = [`${from.right - to.width}px ${top}px`, `${to.x}px ${to.y}px`];
    const steps = { translate: places, opacity: [1, 1] };
    const travel = copy.animate(steps, { delay, duration: TRAVEL_MS, easing: "ease-in-out" });
    travel.onfinish = travel.oncancel = () => copy.remove();
    record.animate({ opacity: [0, 0] }, delay + TRAVEL_MS);
  }

  /**
   * A log hides its oldest records if they do not fit.
   * @param {Element} element
   */
  #isInView(element) {
    const log = element.closest(".log");
    return !log || this.#box(element).right > this.#box(log).left;
  }
}
