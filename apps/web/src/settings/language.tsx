import { t } from "../base/language.ts";
import { CHOICE, newest } from "../platform/language.ts";
import { useLoad } from "../state/hooks.ts";
import { Select } from "../ui/form.tsx";

async function choose(tag: string): Promise<void> {
  if (tag) localStorage.setItem(CHOICE, tag);
  else localStorage.removeItem(CHOICE);
  // The page makes many of its texts once, at the start.
  location.reload();
}

/** The choice among the server's languages, if it has several. */
export function LanguageSelect() {
  const { available = [] } = useLoad(() => newest, []).value ?? {};
  if (available.length < 2) return null;
  return (
    <Select
      label={t("Language")}
      choices={[["", t("Like the browser")], ...available.map(({ tag, name }) => [tag, name] as const)]}
      value={localStorage.getItem(CHOICE) ?? ""}
      save={choose}
    />
  );
}
