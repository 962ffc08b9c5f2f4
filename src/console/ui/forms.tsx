import type { ComponentChildren } from 'preact';
import { linkTo, navigate } from '../state/location.ts';
import { Name } from './values.tsx';

/** Labels the control that it contains. */
export const Field = (props: { readonly label: string; readonly children: ComponentChildren }) => (
  // biome-ignore lint/a11y/noLabelWithoutControl: the control is a child
  <label class="field">
    <span>{props.label}</span>
    {props.children}
  </label>
);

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
