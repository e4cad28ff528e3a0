// The text of a message. It only ever becomes text nodes.

import { Fragment, type ReactElement, type ReactNode } from "react";
import type { TextSpan } from "rove-client";

/** Shows the `spans` of a message, with their styles, links and mentions. */
export function RichText({ spans }: { readonly spans: readonly TextSpan[] }): ReactElement {
  const blocks: TextSpan[][] = [];
  for (const span of spans) {
    const last = blocks.at(-1);
    if (last?.[0]?.isQuote === span.isQuote) last.push(span);
    else blocks.push([span]);
  }
  return (
    <div className="rove-text" dir="auto">
      {blocks.map((block, index) => {
        const Block = block[0]?.isQuote ? "blockquote" : Fragment;
        return <Block key={index}>{block.map(styled)}</Block>;
      })}
    </div>
  );
}

function styled(span: TextSpan, index: number): ReactElement {
  let content = unstyled(span);
  if (span.isBold) content = <strong>{content}</strong>;
  if (span.isItalic) content = <em>{content}</em>;
  if (span.isStruck) content = <s>{content}</s>;
  return <Fragment key={index}>{content}</Fragment>;
}

function unstyled({ kind, text }: TextSpan): ReactNode {
  switch (kind) {
    case "code":
      return <code>{text}</code>;
    case "codeBlock":
      return <pre dir="ltr">{text}</pre>;
    case "link":
      return <WebLink url={text} />;
    case "mention":
    case "everyone":
      return <bdi className="rove-mention">{text}</bdi>;
    default:
      return text;
  }
}

/** A link that shows its whole address. Any other scheme than that of the web stays text. */
export function WebLink({ url }: { url: string }): ReactNode {
  if (!/^https?:\/\//i.test(url)) return url;
  return (
    <a href={url} dir="ltr" target="_blank" rel="noopener noreferrer">
      {url}
    </a>
  );
}
