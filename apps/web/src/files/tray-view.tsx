// The files that wait in a composer, as the user sees them.

import { useLayoutEffect, useRef } from "preact/hooks";
import { formatLength, formatSize } from "../base/format.ts";
import { plural, t } from "../base/language.ts";
import { useBlobUrl, useLoad } from "../state/hooks.ts";
import { IconButton } from "../ui/basics.tsx";
import { Switch } from "../ui/form.tsx";
import { Icon } from "../ui/icon.tsx";
import { isMedia, locationWarning, prepare } from "./preparing.ts";
import type { Attached, Tray } from "./tray.ts";

const labelOf = (files: readonly Attached[]) =>
  files.length === 1 ? files[0]!.name : plural(files.length, "{count} file", "{count} files");

/** Shows the waiting files. `onChange` follows each addition and removal. */
export function TrayView({ tray, onChange }: { tray: Tray; onChange: () => void }) {
  const files = tray.files.value;
  const shown = useRef(files);
  useLayoutEffect(() => {
    if (shown.current !== files) onChange();
    shown.current = files;
  }, [files]);
  return (
    <>
      {tray.preparations.value.map((preparation) => (
        <div key={preparation} class="subject">
          <span class="grow stack">
            <small>{t("Preparing {files}…", { files: labelOf(preparation.files) })}</small>
            <progress aria-label={t("Preparing")} value={preparation.share} />
          </span>
          <IconButton icon="close" label={t("Stop preparing")} onClick={() => preparation.controller.abort()} />
        </div>
      ))}
      {files.length > 0 && (
        <div class="tray">
          <ul aria-label={t("Attached files")}>
            {files.map((file) => (
              <Waiting key={file} file={file} onRemove={() => tray.remove(file)} />
            ))}
          </ul>
          {!tray.asFiles.value && <Located files={files} />}
          {files.some(isMedia) && (
            <Switch
              label={plural(
                files.length,
                "Send as a file: full quality, with any location data",
                "Send as files: full quality, with any location data",
              )}
              checked={tray.asFiles.value}
              save={async (isOn) => (tray.asFiles.value = isOn)}
            />
          )}
        </div>
      )}
    </>
  );
}

/** Names the files whose location may remain. */
function Located({ files }: { files: readonly Attached[] }) {
  const { value = [] } = useLoad(() => Promise.all(files.map(prepare)), [files]);
  const warning = locationWarning(value);
  return warning ? <p role="status">{warning}</p> : null;
}

function Waiting({ file, onRemove }: { file: Attached; onRemove: () => void }) {
  const { data, name, voice } = file;
  const preview = useBlobUrl(() => prepare(file).then(({ described }) => described?.preview), []);
  return (
    <li title={name}>
      <Icon name={voice ? "microphone" : isMedia(file) ? "picture" : "file"} />
      <span class="stack">
        <bdi>{voice ? t("Voice message") : name}</bdi>
        <small>{voice ? formatLength(voice.durationMs) : formatSize(data.size)}</small>
      </span>
      {preview && <img src={preview} alt="" draggable={false} />}
      {preview && data.type.startsWith("video/") && <span class="pill" data-label={t("Video")} />}
      <IconButton icon="close" label={t("Remove {name}", { name })} onClick={onRemove} />
    </li>
  );
}
