// The texts of items. They only ever become text nodes.

import type { ComponentChild } from "preact";
import type { TextSpan } from "rove-client";
import { pendingLink } from "../state/route.ts";
import { client } from "../state/session.ts";

export { summarize } from "./summary.ts";

export function RichText({ spans }: { spans: readonly TextSpan[] }) {
  const blocks: TextSpan[][] = [];
  for (const span of spans) {
    if (blocks.at(-1)?.[0]!.isQuote === span.isQuote) blocks.at(-1)!.push(span);
    else blocks.push([span]);
  }
  return (
    <>{blocks.map((block) => (block[0]!.isQuote ? <blockquote>{block.map(styled)}</blockquote> : block.map(styled)))}</>
  );
}

function styled(span: TextSpan): ComponentChild {
  let content = bare(span);
  if (span.isBold) content = <strong>{content}</strong>;
  if (span.isItalic) content = <em>{content}</em>;
  return span.isStruck ? <s>{content}</s> : content;
}

function bare({ kind, text, account }: TextSpan): ComponentChild {
  switch (kind) {
    case "code":
      return <code>{text}</code>;
    case "codeBlock":
      return <pre>{text}</pre>;
    case "link":
      return <Link url={text} />;
    case "mention":
    case "everyone":
      return <span class={kind === "everyone" || account === client.account ? "mention self" : "mention"}>{text}</span>;
    default:
      return text;
  }
}

/** The client finds only web addresses. This check keeps a bug there from running scripts. */
function Link({ url }: { url: string }) {
  if (!/^https?:\/\//i.test(url)) return <>{url}</>;
  function joinHere(event: Event) {
    if (!url.startsWith(`https://${location.host}/j#`)) return;
    event.preventDefault();
    pendingLink.value = url;
  }
  return (
    <a href={url} target="_blank" rel="noopener noreferrer" dir="ltr" onClick={joinHere}>
      {url}
    </a>
  );
}
