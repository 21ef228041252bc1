// The console in a notebook's output, by way of anywidget. Python pushes the pages.

import { Motion } from "./motion.js";
import { View } from "./page.js";

/**
 * @typedef {object} Model
 * @property {(name: string) => any} get
 * @property {(event: string, listener: (message: any) => void) => void} on
 * @property {(message: object) => void} send
 */

const SLOW_ANSWER = "Waiting for the kernel. If a cell is running, your click waits until it ends.";
const NO_KERNEL = "Not live: the kernel has ended or was restarted; run the cell again";
const SLOW_ANSWER_MS = 4000;
const LATE_SECONDS = 0.5;
const CLOCK_DRIFT_SECONDS = 0.05; // For each page. One of the two clocks may stop during sleep.

let shownCount = 0; // One widget can be shown in several places.

/** @param {{model: Model, el: HTMLElement}} widget */
function render({ model, el }) {
  const root = el.appendChild(document.createElement("div"));
  root.className = "pabal-console live";
  const hiding = el.appendChild(document.createElement("style"));
  hiding.textContent = `[data-widget="${model.get("still")}"] { display: none; }`;

  let [isSlow, hasKernel] = [false, true];
  /** @param {boolean} now Whether a click has waited long. */
  const notice = (now) => {
    isSlow = now;
    root.classList.toggle("ended", !hasKernel);
    view.warn(!hasKernel ? NO_KERNEL : isSlow ? SLOW_ANSWER : model.get("trouble"));
  };
  // The next page shows that the kernel is back, if only the connection was lost.
  const lose = () => {
    hasKernel = false;
    notice(false);
  };
  /** @param {object} message */
  const send = (message) => {
    try {
      model.send(message);
    } catch {
      lose();
    }
  };
  model.on("comm:close comm_live_update", lose);

  /** @type {Map<number, (outcome: any) => void>} */
  const waiting = new Map();
  const view = new View(root, {
    go: (address) => send({ address }),
    act: (name, fields) =>
      new Promise((resolve) => {
        const id = Math.random();
        waiting.set(id, resolve);
        send({ id, name, fields });
        setTimeout(() => waiting.has(id) && notice(true), SLOW_ANSWER_MS);
      }),
  });
  model.on("msg:custom", (outcome) => {
    waiting.get(outcome.id)?.(outcome);
    waiting.delete(outcome.id);
    if (!waiting.size) notice(false);
  });

  const motion = new Motion(root);
  const show = () => {
    view.show(model.get("page").address, model.get("page").html);
    notice(isSlow);
    motion.update();
  };
  // Pages that queue up would delay the answer to each click. So only the newest is drawn, and
  // Python pauses when they arrive later than the quickest one did.
  let [frame, quickest, reportedAt] = [0, Infinity, 0];
  model.on("change:page change:trouble", () => {
    cancelAnimationFrame(frame);
    frame = requestAnimationFrame(show);
  });
  model.on("change:page", () => {
    hasKernel = true;
    const now = performance.now() / 1000;
    const delay = now - model.get("page").time;
    quickest = Math.min(quickest + CLOCK_DRIFT_SECONDS, delay);
    if (delay - quickest < LATE_SECONDS || now < reportedAt + LATE_SECONDS) return;
    reportedAt = now;
    send({ late: delay - quickest });
  });
  show();
  shownCount += 1;
  send({ shown: true, loaded: performance.timeOrigin });
  return () => send({ shown: --shownCount > 0 });
}

export default { render };
