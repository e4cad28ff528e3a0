// Makes each timeline one stop for Tab. The arrow keys choose a message, and Tab then visits the
// controls of that message. The rule reads the document, so a new kind of control needs no code.

/** Browsers also stop at a box that scrolls, as that of the reactions does. */
const STOPS = "a, button, input, select, textarea, summary, video, [tabindex], .reactions";

/** The attribute `tabindex` of the skipped elements, as their components have set it. */
const skipped = new WeakMap<Element, string | null>();

function setSkipped(element: HTMLElement, isSkipped: boolean): void {
  const own = skipped.get(element);
  if (isSkipped && own === undefined) {
    skipped.set(element, element.getAttribute("tabindex"));
    element.tabIndex = -1;
  } else if (!isSkipped && own !== undefined) {
    skipped.delete(element);
    if (own === null) element.removeAttribute("tabindex");
    else element.setAttribute("tabindex", own);
  }
}

const rowsOf = (timeline: Element) => [...timeline.querySelectorAll<HTMLElement>("[data-item]")];

/** Sets the stops just before the browser moves the focus. */
function arrange(timeline: HTMLElement): void {
  const rows = rowsOf(timeline);
  const current = rows.find((row) => row.contains(document.activeElement));
  setSkipped(timeline, !!current);
  for (const row of rows) {
    row.tabIndex = row === current ? 0 : -1;
    for (const stop of row.querySelectorAll<HTMLElement>(STOPS)) setSkipped(stop, row !== current);
  }
}

/** Focuses the first or the last message on the screen, so that the timeline keeps its place. */
function enter(timeline: HTMLElement, isDown: boolean): void {
  const { top, bottom } = timeline.getBoundingClientRect();
  const visible = rowsOf(timeline).filter((row) => {
    const box = row.getBoundingClientRect();
    return box.bottom > top && box.top < bottom;
  });
  visible.at(isDown ? 0 : -1)?.focus();
}

function onKeyDown(event: KeyboardEvent): void {
  for (const timeline of document.querySelectorAll<HTMLElement>(".timeline > .scroller")) {
    if (event.key === "Tab") arrange(timeline);
    else if (event.target === timeline && !event.altKey) {
      event.preventDefault();
      event.stopPropagation();
      enter(timeline, event.key === "ArrowDown");
    }
  }
}

addEventListener("keydown", (event) => /^(Tab|ArrowUp|ArrowDown)$/.test(event.key) && onKeyDown(event), true);
