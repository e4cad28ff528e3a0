// Finds out which emoji the fonts of this system can draw.

const SIZE = 16;

/** An emoji of the first version, which each font has. */
const OLDEST = "😀";

/** The box for a missing character and the letters for a missing flag take the text's colour. */
function hasOwnColours(context: CanvasRenderingContext2D, emoji: string): boolean {
  const pixels = (colour: string) => {
    context.clearRect(0, 0, 2 * SIZE, 2 * SIZE);
    context.fillStyle = colour;
    context.fillText(emoji, 0, 1.5 * SIZE);
    return context.getImageData(0, 0, 2 * SIZE, 2 * SIZE).data;
  };
  const [red, blue] = [pixels("#f00"), pixels("#00f")];
  // Some browsers add noise against fingerprinting.
  return red.some((value) => value > 0) && red.every((value, at) => Math.abs(value - blue[at]!) < 32);
}

/**
 * Returns a filter for the emoji that the browser can draw. Fonts gain whole versions of Unicode,
 * so it draws one emoji and one flag of each version. Without a colour font, or if the browser
 * hides the pixels of a canvas, nothing is known and all emoji pass.
 */
export function drawable(): (emoji: string, version: number) => boolean {
  const context = document.createElement("canvas").getContext("2d", { willReadFrequently: true });
  if (!context) return () => true;
  context.font = `${SIZE}px ${getComputedStyle(document.body).getPropertyValue("--emoji")}`;
  if (!hasOwnColours(context, OLDEST)) return () => true;
  const widest = 1.6 * context.measureText(OLDEST).width;
  const known = new Map<string, boolean>();
  return (emoji, version) => {
    // A sequence that the font lacks falls apart into several pictures.
    if (emoji.length > 2 && context.measureText(emoji).width > widest) return false;
    // Windows has no flags of countries in any version.
    const kind = `${version} ${/[\p{RI}\u{e007f}]/u.test(emoji)}`;
    if (!known.has(kind)) known.set(kind, hasOwnColours(context, emoji));
    return known.get(kind)!;
  };
}
