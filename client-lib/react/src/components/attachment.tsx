// A file of a message: a preview, a download, or the card of a web page.

import { type ReactElement, useCallback, useState } from "react";
import type { FileInfo } from "rove-client";
import { toError } from "rove-client/models";
import { useClient } from "../hooks/provider.ts";
import { ErrorBar, Icon, usePictureUrl } from "./basics.tsx";
import { WebLink } from "./rich-text.tsx";
import { useTexts } from "./texts.tsx";

/** The size of a picture is the sender's claim. These limits keep it from filling the screen. */
const NARROWEST_RATIO = 0.75;
const WIDEST_RATIO = 3;

export function Attachment({ file }: { file: FileInfo }): ReactElement {
  if (file.kind !== "link") return <Download file={file} />;
  return (
    <div className="rove-card" dir="auto">
      <strong>{file.name}</strong>
      <span>{file.description}</span>
      <WebLink url={file.url ?? ""} />
    </div>
  );
}

function Download({ file }: { file: FileInfo }): ReactElement {
  const texts = useTexts();
  const client = useClient();
  const [progress, setProgress] = useState<number>();
  const [error, setError] = useState<Error>();
  const name = file.name || texts.unnamedFile;
  const save = (): void => {
    if (!client || progress !== undefined) return;
    setError(undefined);
    setProgress(0);
    client
      .save(file, { onProgress: (done, total) => setProgress(done / Math.max(total, 1)) })
      .finally(() => setProgress(undefined))
      .catch((thrown) => setError(toError(thrown)));
  };
  return (
    <>
      <button type="button" className="rove-file" title={texts.download(name)} onClick={save}>
        {file.hasPreview && <Preview file={file} />}
        <span className="rove-file-line">
          <Icon name="file" />
          <bdi className="rove-cut">{name}</bdi> <span className="rove-muted">{texts.size(file.size)}</span>
        </span>
      </button>
      {progress !== undefined && <progress aria-label={texts.download(name)} value={progress} />}
      <ErrorBar error={error} onDismiss={() => setError(undefined)} />
    </>
  );
}

/** The frame has its size before the picture loads, so the timeline does not move. */
function Preview({ file }: { file: FileInfo }): ReactElement {
  const client = useClient();
  // Each change of a message has new objects for its files, but their ids and contents stay.
  const url = usePictureUrl(useCallback(() => client?.preview(file), [client, file.id]));
  const ratio = file.width && file.height ? file.width / file.height : 1;
  return (
    <span className="rove-preview" style={{ aspectRatio: Math.min(Math.max(ratio, NARROWEST_RATIO), WIDEST_RATIO) }}>
      {url && <img src={url} alt="" />}
    </span>
  );
}
