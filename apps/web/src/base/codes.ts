/** Tells a secret by its length, so that a form can say where it belongs. */
export function kindOfCode(text: string): "password" | "history" | undefined {
  const { length } = text.replace(/[^\p{L}\p{N}]/gu, "");
  // The file of password reset codes has ten. A history code may lack a group, or repeat one.
  if (length === 16 || length === 160) return "password";
  return Math.abs(length - 28) <= 4 ? "history" : undefined;
}
