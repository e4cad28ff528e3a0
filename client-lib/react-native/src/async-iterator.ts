// Older versions of Hermes lack this symbol, and `Feed` needs it when its class is defined.
(Symbol as { asyncIterator: symbol }).asyncIterator ??= Symbol.for("Symbol.asyncIterator");
