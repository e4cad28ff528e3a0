import type { InputHTMLAttributes, TargetedEvent } from "preact";
import { useId, useState } from "preact/hooks";
import { t } from "../base/language.ts";
import { type Explanations, attempt, describe } from "../state/errors.ts";
import type { Parent } from "./basics.tsx";

interface FormProps extends Parent {
  submit: string;
  action(fields: Record<string, string>): Promise<unknown>;
  errors?: Explanations;
  isDangerous?: boolean;
  onCancel?(): void;
}

/** Returns the fields without the spaces that keyboards add. In a password, spaces count. */
function fieldsOf(form: HTMLFormElement): Record<string, string> {
  const isPassword = (name: string) => (form.elements.namedItem(name) as HTMLInputElement).type === "password";
  const fields = [...new FormData(form)] as [string, string][];
  return Object.fromEntries(fields.map(([name, value]) => [name, isPassword(name) ? value : value.trim()]));
}

/** A form that runs its action once at a time, and shows its error. */
export function Form({ submit, action, errors, isDangerous, onCancel, children }: FormProps) {
  const [state, setState] = useState<{ isBusy?: boolean; error?: string }>({});
  async function onSubmit(event: TargetedEvent<HTMLFormElement>) {
    event.preventDefault();
    if (state.isBusy) return;
    setState({ isBusy: true });
    try {
      await action(fieldsOf(event.currentTarget));
      setState({});
    } catch (error) {
      setState({ error: describe(error, errors) });
    }
  }
  return (
    <form class="form" onSubmit={onSubmit}>
      {children}
      {state.error && (
        <p class="error" role="alert">
          {state.error}
        </p>
      )}
      <div class="buttons">
        {onCancel && (
          <button type="button" class="button" onClick={onCancel}>
            {t("Cancel")}
          </button>
        )}
        <button class={`button primary ${isDangerous ? "danger" : ""}`} aria-disabled={state.isBusy}>
          {submit}
        </button>
      </div>
    </form>
  );
}

type FieldProps = InputHTMLAttributes<HTMLInputElement> & { label: string; hint?: string };

export function Field({ label, hint, ...input }: FieldProps) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input id={id} aria-describedby={hint && `${id}-hint`} autocomplete="off" {...input} />
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

export function PasswordField({ label, name, isNew }: { label: string; name: string; isNew?: boolean }) {
  const rules = isNew
    ? { autocomplete: "new-password", minLength: 8, hint: t("At least 8 characters.") }
    : { autocomplete: "current-password" };
  return <Field label={label} name={name} type="password" required {...rules} />;
}

/** Pairs of a value and its label. */
export type Choices<T> = readonly (readonly [T, string])[];

interface SelectProps<T> {
  label: string;
  choices: Choices<T>;
  /** The name of the field in a form. */
  name?: string;
  value?: T;
  disabled?: boolean;
  /** Applies a choice at once. If it fails, the old choice returns. */
  save?(value: T): Promise<unknown>;
}

export function Select<T extends string | number>({ label, choices, value, save, ...rest }: SelectProps<T>) {
  const id = useId();
  async function onChange({ currentTarget: select }: TargetedEvent<HTMLSelectElement>) {
    if (save && !(await attempt(save(choices[select.selectedIndex]![0])))) select.value = String(value);
  }
  return (
    <div class={save ? "setting" : "field"}>
      <label for={id}>{label}</label>
      <select id={id} onChange={onChange} {...rest}>
        {choices.map(([choice, text]) => (
          <option key={choice} value={choice} selected={choice === value}>
            {text}
          </option>
        ))}
      </select>
    </div>
  );
}

interface SwitchProps {
  label: string;
  name?: string;
  checked?: boolean;
  defaultChecked?: boolean;
  disabled?: boolean;
  /** Applies a change at once. If it fails, the old state returns. */
  save?(isOn: boolean): Promise<unknown>;
}

export function Switch({ label, save, ...rest }: SwitchProps) {
  async function onChange({ currentTarget: input }: TargetedEvent<HTMLInputElement>) {
    if (save && !(await attempt(save(input.checked)))) input.checked = !!rest.checked;
  }
  return (
    <label class="setting">
      <span>{label}</span>
      <input type="checkbox" role="switch" onChange={onChange} {...rest} />
    </label>
  );
}

/** Converts the choice of a duration in milliseconds to its end. 0 means no end. */
export function endAfter(durationMs?: string): number | undefined {
  return Number(durationMs) ? Date.now() + Number(durationMs) : undefined;
}
