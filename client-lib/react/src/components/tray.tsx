// The files that wait in a composer, and the ways to drop more onto it.

import { type DOMAttributes, type ReactElement, type ReactNode, useCallback } from "react";
import type { OutgoingFile } from "rove-client";
import { type ComposerFile, useClient } from "../hooks/index.ts";
import { type Follower, useFollower } from "../hooks/store.ts";
import { IconButton, usePictureUrl } from "./basics.tsx";
import { useTexts } from "./texts.tsx";

/** Files have no ids, but a row needs a key that outlasts the removal of another file. */
const keys = new WeakMap<ComposerFile, number>();
let lastKey = 0;

function keyOf(file: ComposerFile): number {
  if (!keys.has(file)) keys.set(file, ++lastKey);
  return keys.get(file)!;
}

interface TrayProps {
  readonly files: readonly ComposerFile[];
  readonly onDetach: (file: ComposerFile) => void;
}

export function Tray({ files, onDetach }: TrayProps): ReactNode {
  if (files.length === 0) return null;
  return (
    <ul className="rove-tray">
      {files.map((file) => (
        <TrayItem key={keyOf(file)} file={file} onDetach={() => onDetach(file)} />
      ))}
    </ul>
  );
}

function TrayItem({ file, onDetach }: { file: ComposerFile; onDetach: () => void }): ReactElement {
  const texts = useTexts();
  const client = useClient();
  // A file that cannot be prepared has no preview. `send` reports the reason.
  const follower: Follower<OutgoingFile> = useCallback(
    (scope, show) => {
      if (client) scope.follow(() => client.prepare(file).then(show));
    },
    [client, file],
  );
  const prepared = useFollower(follower);
  const preview = prepared?.described?.preview;
  const url = usePictureUrl(useCallback(() => preview && Promise.resolve(preview), [preview]));
  const name = ("name" in file && file.name) || prepared?.name || texts.unnamedFile;
  return (
    <li>
      {url && <img src={url} alt="" />}
      <span className="rove-tray-name">
        <bdi className="rove-cut">{name}</bdi>
        {prepared?.locationWarning && <span className="rove-warning">{texts.keepsLocation}</span>}
      </span>
      <IconButton icon="close" label={texts.detach(name)} onClick={onDetach} />
    </li>
  );
}

/** Returns the props of an element that takes dropped files. A dropped text is left alone. */
export function dropTarget(attach: (files: readonly File[]) => void): DOMAttributes<HTMLElement> {
  return {
    onDragOver(event) {
      if (event.dataTransfer.types.includes("Files")) event.preventDefault();
    },
    onDrop(event) {
      // An inner target may have taken the files.
      if (event.defaultPrevented || event.dataTransfer.files.length === 0) return;
      event.preventDefault();
      attach(Array.from(event.dataTransfer.files));
    },
  };
}
