// The part of the web chat's driver that runs in the page. It takes the times there, so that they
// do not contain the way to the driver.

/** Reports events through the binding `tell`, and defines `send`. It uses nothing outside itself. */
export function instrument() {
    const POSTED = "main [data-delivery=posted]";
    const URGENT = { priority: "user-blocking" };
    const report = (event, text, ms = performance.now()) => window.tell(JSON.stringify({ event, text, ms }));
    const drawn = () => new Promise((done) => requestAnimationFrame(() => void scheduler.postTask(done, URGENT)));

    /** Waits for an element. */
    const element = (selector) =>
        new Promise((resolve) => {
            const look = () => {
                const found = document.querySelector(selector);
                if (!found) return;
                observer.disconnect();
                resolve(found);
            };
            const observer = new MutationObserver(look);
            observer.observe(document, { subtree: true, childList: true });
            look();
        });

    void element(".row-title")
        .then(drawn)
        .then(() => report("listed"));

    // Only the changed rows are examined, so a long timeline costs the driver nothing.
    const shown = new Set();
    new MutationObserver((changes) => {
        const ms = performance.now();
        const nodes = changes.flatMap((it) => (it.type === "attributes" ? it.target : [...it.addedNodes]));
        for (const node of nodes.filter((it) => it instanceof Element)) {
            for (const message of node.matches(POSTED) ? [node] : node.querySelectorAll(POSTED)) {
                const text = message.querySelector(".text")?.textContent;
                if (!text || shown.has(message.dataset.item)) continue;
                shown.add(message.dataset.item);
                report("shown", text, ms);
            }
        }
    }).observe(document, { subtree: true, childList: true, attributeFilter: ["data-delivery"] });

    // As with a user, the text is on the screen before Enter.
    window.send = async (text) => {
        const field = await element("textarea[aria-label=Message]");
        field.value = text;
        field.dispatchEvent(new Event("input", { bubbles: true }));
        await drawn();
        const ms = performance.now();
        field.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", bubbles: true, cancelable: true }));
        report("posted", text, ms);
    };
}
