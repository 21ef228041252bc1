// Shows the HTML that Python renders, and reports what the viewer does. It knows no page, and
// never parses a record. `browser.js` and `widget.js` carry its messages.

/**
 * @typedef {{ok: boolean, html?: string, go?: string, file?: string, base64?: string}} Outcome
 * @typedef {object} Carrier
 * @property {(address: string, replace: boolean) => void} go Asks for another page.
 * @property {(name: string, fields: Record<string, string>) => Promise<Outcome>} act
 */

const OUTCOME_MS = 8000;
const TYPING_MS = 200;
const REACTION_MS = 500; // A press that follows a change sooner was meant for what was there before.
const SAME_PLACE_PIXELS = 16;

/** @param {string} html */
function parsed(html) {
  const template = document.createElement("template");
  template.innerHTML = html;
  return /** @type {Element} */ (template.content.firstElementChild);
}

/**
 * What makes a node the same one in the next rendering.
 * @param {Node} node
 */
function identity(node) {
  if (!(node instanceof Element)) return node.nodeName;
  const names = ["data-key", "data-action", "data-arguments", "name"];
  return JSON.stringify([node.nodeName, ...names.map((name) => node.getAttribute(name))]);
}

/**
 * Changes a node in place, so that focus, selection, typed text and scrolling stay.
 * @param {Node} old
 * @param {Node} fresh
 */
function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (!(old instanceof Element && fresh instanceof Element)) {
    old.nodeValue = fresh.nodeValue;
    return;
  }
  for (const name of old.getAttributeNames()) {
    const holdsFocus = name === "tabindex" && old === document.activeElement;
    const isViewers = name === "open" || name === "aria-busy" || holdsFocus;
    if (!isViewers && !fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  /** @type {Map<string, ChildNode[]>} */
  const spare = new Map();
  for (const child of [...old.childNodes].reverse()) {
    const alike = spare.get(identity(child)) ?? [];
    alike.push(child);
    spare.set(identity(child), alike);
  }
  const children = [...fresh.childNodes].map((child) => {
    const kept = spare.get(identity(child))?.pop();
    if (kept) patch(kept, child);
    return kept ?? child;
  });
  for (const child of [...spare.values()].flat()) child.remove();
  let next = old.firstChild;
  for (const child of children) {
    if (child === next) next = child.nextSibling;
    else old.insertBefore(child, next);
  }
}

/**
 * Patches a page. If the element with the focus goes, what surrounded it takes the focus: a
 * button in its place would mean something else.
 * @param {Element} page
 * @param {Element} fresh
 */
function patchKeepingFocus(page, fresh) {
  const around = [];
  for (let one = document.activeElement; one && page.contains(one); one = one.parentElement) {
    around.push(one);
  }
  patch(page, fresh);
  const heir = around.find((one) => one.isConnected);
  if (!(heir instanceof HTMLElement) || heir === document.activeElement) return;
  if (heir.tabIndex < 0) heir.tabIndex = -1;
  heir.focus({ preventScroll: true });
}

/**
 * @param {HTMLFormElement} form
 * @param {HTMLElement | null} [button] The one that was pressed, which may have a value too.
 */
function fieldsOf(form, button) {
  const fields = [...new FormData(form)];
  if (button instanceof HTMLButtonElement && button.name) fields.push([button.name, button.value]);
  return Object.fromEntries(fields.map(([name, text]) => [name, String(text)]));
}

/** @param {HTMLFormElement} form */
function isEdited(form) {
  const rendered = /** @type {HTMLFormElement} */ (form.cloneNode(true));
  rendered.reset();
  return JSON.stringify(fieldsOf(rendered)) !== JSON.stringify(fieldsOf(form));
}

/**
 * A click by the keyboard has no position, but the focus never passes to a new button by itself.
 * @param {MouseEvent} one
 * @param {MouseEvent} other
 */
function areAtSamePlace(one, other) {
  const distance = Math.hypot(one.clientX - other.clientX, one.clientY - other.clientY);
  return one.target === other.target || (one.detail > 0 && distance < SAME_PLACE_PIXELS);
}

/** @param {HTMLFormElement} form */
function addressOf(form) {
  const [path, query] = (form.dataset.go ?? "").split("?");
  const parameters = new URLSearchParams(query);
  for (const [name, text] of Object.entries(fieldsOf(form))) {
    if (text) parameters.set(name, text);
    else parameters.delete(name);
  }
  return String(parameters) ? `${path}?${parameters}` : path;
}

/**
 * Resets a form, and takes the focus from its fields: Enter would send their defaults.
 * @param {HTMLFormElement} form
 */
function clear(form) {
  form.reset();
  if (!form.contains(document.activeElement)) return;
  form.tabIndex = -1;
  form.focus({ preventScroll: true });
}

/**
 * @param {string} name
 * @param {string} base64
 */
function download(name, base64) {
  const bytes = Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([bytes], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), OUTCOME_MS);
}

export class View {
  #page = document.createElement("div");
  #trouble = parsed('<p class="trouble" role="alert"></p>');
  #outcome = parsed('<div class="outcome" role="status"></div>');
  #address = "";
  #outcomeTimer = 0;
  #typingTimer = 0;
  /** @type {MouseEvent | null} Unless the viewer has typed since. */
  #lastClick = null;
  #changedAt = 0; // The time of the last click, or of its effect.
  /** @type {HTMLFormElement | null} It has acted, and stays busy until the next page replaces it. */
  #spent = null;
  #carrier;

  /**
   * @param {HTMLElement} root
   * @param {Carrier} carrier
   */
  constructor(root, carrier) {
    this.#carrier = carrier;
    root.replaceChildren(this.#trouble, this.#page, this.#outcome);
    root.addEventListener("click", (event) => this.#clicked(event));
    root.addEventListener("submit", (event) => this.#submitted(event));
    root.addEventListener("input", (event) => this.#typed(event));
    root.addEventListener("keydown", (event) => {
      if (event.key === "Escape") this.#outcome.replaceChildren();
      if (event.key === "Enter" && !event.isComposing) this.#entered(event);
    });
  }

  /**
   * @param {string} address
   * @param {string} html
   */
  show(address, html) {
    const [before, old] = [this.#address, this.#page.firstElementChild];
    this.#address = address;
    if (before !== address) {
      this.#changedAt = performance.now();
      this.#release();
    }
    if (!old || before.split("?")[0] !== address.split("?")[0]) {
      const hadFocus = this.#page.contains(document.activeElement);
      this.#page.replaceChildren(parsed(html));
      if (hadFocus) this.#page.querySelector("h1")?.focus();
      return;
    }
    patchKeepingFocus(old, parsed(html));
    if (before === address) return;
    for (const form of this.#page.querySelectorAll("form")) {
      const isInUse = "live" in form.dataset && form.contains(document.activeElement);
      if (form.dataset.go && !isInUse) form.reset();
    }
  }

  /** @param {string} text Why the page is not live; empty when it is again. */
  warn(text) {
    if (this.#trouble.textContent !== text) this.#trouble.textContent = text;
  }

  #release() {
    this.#spent?.removeAttribute("aria-busy");
    this.#spent = null;
  }

  /** @param {MouseEvent} event */
  #clicked(event) {
    const target = /** @type {Element} */ (event.target);
    // A second press would act again, or meet the button that came next.
    const isSoon = performance.now() < this.#changedAt + REACTION_MS;
    const isSecond = isSoon && this.#lastClick && areAtSamePlace(event, this.#lastClick);
    if ((isSecond || event.detail > 1) && target.closest("[data-action] button:not([data-repeats])")) {
      return event.preventDefault();
    }
    [this.#lastClick, this.#changedAt] = [event, performance.now()];
    const address = target.closest('a[href^="#/"]')?.getAttribute("href");
    if (address && !event.ctrlKey && !event.metaKey && !event.shiftKey) {
      event.preventDefault();
      this.#carrier.go(address, false);
    }
    const text = target.closest("[data-copy]")?.getAttribute("data-copy");
    if (text) this.#copy(JSON.parse(text));
  }

  /** @param {string} text */
  async #copy(text) {
    try {
      await navigator.clipboard.writeText(text);
      this.#say(true, "Copied.");
    } catch {
      this.#say(false, "The browser does not allow copying here; select the text instead.");
    }
  }

  /**
   * JupyterLab cancels the input by which Enter would submit a form.
   * @param {KeyboardEvent} event
   */
  #entered(event) {
    const field = event.target;
    if (!(field instanceof HTMLInputElement) || event.shiftKey || event.ctrlKey) return;
    const button = field.form?.querySelector('button:not([type="button"])');
    if (!(button instanceof HTMLButtonElement)) return;
    event.preventDefault();
    button.click();
  }

  /** @param {Event} event */
  #typed(event) {
    const form = /** @type {HTMLInputElement} */ (event.target).form;
    this.#lastClick = null;
    this.#release();
    if (!form || !("live" in form.dataset)) return;
    clearTimeout(this.#typingTimer);
    const go = () => form.isConnected && this.#carrier.go(addressOf(form), true);
    this.#typingTimer = setTimeout(go, TYPING_MS);
  }

  /** @param {SubmitEvent} event */
  async #submitted(event) {
    event.preventDefault();
    const form = /** @type {HTMLFormElement} */ (event.target);
    const name = form.dataset.action;
    if (!name) return this.#carrier.go(addressOf(form), false);
    if (form.ariaBusy && !event.submitter?.hasAttribute("data-repeats")) return;
    if (form.closest("[data-preview]")) {
      const question = /** @type {HTMLFormElement} */ (this.#page.querySelector("[data-go]"));
      if (isEdited(question)) return this.#carrier.go(addressOf(question), false);
    }
    form.ariaBusy = "true";
    try {
      const given = JSON.parse(form.dataset.arguments ?? "{}");
      const typed = fieldsOf(form);
      const outcome = await this.#carrier.act(name, { ...fieldsOf(form, event.submitter), ...given });
      const isSame = JSON.stringify(typed) === JSON.stringify(fieldsOf(form));
      if (outcome.go) this.#spent = form;
      else if (outcome.ok && isSame && form.matches(".form")) clear(form);
      if (outcome.html) this.#tell(outcome.ok, parsed(outcome.html));
      if (outcome.file) download(outcome.file, outcome.base64 ?? "");
      if (outcome.go) this.#carrier.go(outcome.go, false);
    } catch (error) {
      this.#say(false, error instanceof Error ? error.message : String(error));
    } finally {
      this.#changedAt = performance.now();
      if (form !== this.#spent) form.ariaBusy = null;
    }
  }

  /**
   * @param {boolean} isGood
   * @param {string} text
   */
  #say(isGood, text) {
    const box = parsed(`<div class="${isGood ? "good" : "bad"}"></div>`);
    box.appendChild(document.createElement("p")).textContent = text;
    this.#tell(isGood, box);
  }

  /**
   * Good news fades; an error stays until it is closed.
   * @param {boolean} isGood
   * @param {Element} box
   */
  #tell(isGood, box) {
    const hide = () => this.#outcome.replaceChildren();
    const close = parsed('<button type="button" aria-label="Close">×</button>');
    close.addEventListener("click", hide);
    box.append(close);
    this.#outcome.replaceChildren(box);
    clearTimeout(this.#outcomeTimer);
    if (isGood) this.#outcomeTimer = setTimeout(hide, OUTCOME_MS);
  }
}
