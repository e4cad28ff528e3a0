import { useLoad } from "../state/hooks.ts";
import { client } from "../state/session.ts";
import { Link } from "./text.tsx";

/** A topic or a status: plain text with links. */
export function Description({ text }: { text?: string }) {
  const { value: spans } = useLoad(async () => (text ? client.spans(text, false) : undefined), [text]);
  if (!text) return null;
  return (
    <p dir="auto">{spans?.map((span) => (span.kind === "link" ? <Link url={span.text} /> : span.text)) ?? text}</p>
  );
}
