import type { ComponentChildren } from 'preact';
import { ApiError } from '../api/http.ts';
import { linkTo, navigate } from '../state/location.ts';
import { Name } from './text.tsx';

/** Labels the control that it contains. */
export const Field = (props: { readonly label: string; readonly children: ComponentChildren }) => (
  // biome-ignore lint/a11y/noLabelWithoutControl: the control is a child
  <label class="field">
    <span>{props.label}</span>
    {props.children}
  </label>
);

/** Returns a field's text as it was typed, or throws if it is not JSON. */
export function requireJson(text: string, subject: string): string {
  try {
    JSON.parse(text);
    return text.trim();
  } catch (error) {
    const detail = `${subject} is not valid JSON: ${(error as Error).message}`;
    throw new ApiError('badJson', detail, 'Put text in double quotes.');
  }
}

/** A one-field form that filters a list or opens an item by name. */
export function Lookup(props: {
  readonly label: string;
  readonly button: string;
  readonly value?: string | undefined;
  readonly onSubmit: (value: string | undefined) => void;
}) {
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const value = new FormData(event.target as HTMLFormElement).get('value');
    props.onSubmit(String(value) || undefined);
  };
  return (
    <form class="lookup" onSubmit={submit}>
      <input
        key={props.value}
        name="value"
        aria-label={props.label}
        placeholder={props.label}
        defaultValue={props.value ?? ''}
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
      />
      <button type="submit">{props.button}</button>
    </form>
  );
}

/** Filters the list at `path` by prefix, and offers the prefixes to which the token is limited. */
export function PrefixFilter(props: {
  readonly label: string;
  readonly path: string;
  readonly prefix: string | undefined;
  readonly readablePrefixes: readonly string[];
}) {
  const { label, path, readablePrefixes } = props;
  return (
    <div class="toolbar">
      <Lookup
        label={label}
        button="Filter"
        value={props.prefix}
        onSubmit={prefix => navigate(path, { prefix })}
      />
      {!readablePrefixes.includes('') && (
        <p class="muted links">
          Your token can read
          {readablePrefixes.map(prefix => (
            <Name key={prefix} text={prefix} href={linkTo(path, { prefix })} />
          ))}
        </p>
      )}
    </div>
  );
}
