import { linkTo, navigate } from '../../state/location.ts';
import { Field } from '../../ui/forms.tsx';
import { Panel } from '../../ui/layout.tsx';
import { Name } from '../../ui/text.tsx';

const msPerMinute = 60_000;

export type EntryFilter = ReturnType<typeof readFilter>;

/** Reads the parameters of `GET /v1/entries`. A token that is limited to a prefix starts with it. */
export function readFilter(param: (name: string) => string | undefined, readablePrefix = '') {
  const stream = param('stream');
  return {
    stream,
    prefix: stream === undefined ? (param('prefix') ?? (readablePrefix || undefined)) : undefined,
    from: param('from'),
    since: param('since'),
    until: param('until'),
    order: param('order') as 'ascend' | 'descend' | undefined,
  };
}

export const StreamLink = ({ stream }: { readonly stream?: string | undefined }) =>
  stream === undefined ? null : (
    <Name text={stream} href={linkTo('/journal', { stream, order: 'descend' })} />
  );

/** Converts an RFC 3339 time to the value of a `datetime-local` input. */
function toLocalInput(time = ''): string {
  const date = new Date(time);
  const localMs = date.getTime() - date.getTimezoneOffset() * msPerMinute;
  return Number.isNaN(localMs) ? '' : new Date(localMs).toISOString().slice(0, 19);
}

function submit(event: SubmitEvent): void {
  event.preventDefault();
  const form = new FormData(event.target as HTMLFormElement);
  const field = (name: string): string | undefined => String(form.get(name)) || undefined;
  const time = (name: string): string | undefined =>
    new Date(field(name) ?? '').toJSON() ?? undefined;
  navigate('/journal', {
    [field('match') ?? 'stream']: field('name'),
    from: field('from'),
    since: time('since'),
    until: time('until'),
    order: field('order'),
  });
}

export function FilterForm({ filter }: { readonly filter: EntryFilter }) {
  const { stream, prefix, from, since, until, order } = filter;
  return (
    <Panel title="Find entries" note="Times are in this browser's time zone.">
      <form class="toolbar filters" onSubmit={submit}>
        <Field label="Stream">
          <input
            name="name"
            defaultValue={stream ?? prefix ?? ''}
            autocomplete="off"
            spellcheck={false}
          />
        </Field>
        <Field label="Match">
          <select name="match">
            <option value="stream">Whole name</option>
            <option value="prefix" selected={prefix !== undefined}>
              Prefix
            </option>
          </select>
        </Field>
        <Field label="Since">
          <input name="since" type="datetime-local" step={1} defaultValue={toLocalInput(since)} />
        </Field>
        <Field label="Until">
          <input name="until" type="datetime-local" step={1} defaultValue={toLocalInput(until)} />
        </Field>
        <Field label="Sequence number">
          <input name="from" inputMode="numeric" defaultValue={from ?? ''} autocomplete="off" />
        </Field>
        <Field label="Order">
          <select name="order">
            <option value="ascend">Oldest first</option>
            <option value="descend" selected={order === 'descend'}>
              Newest first
            </option>
          </select>
        </Field>
        <button type="submit">Browse</button>
      </form>
    </Panel>
  );
}
