import { ApiError, call } from '../../api/http.ts';
import { detectLineEnding, type KeyItem } from '../../model/keys.ts';
import { navigate } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { Action } from '../../ui/action.tsx';
import { Field } from '../../ui/forms.tsx';
import { Name } from '../../ui/values.tsx';

/**
 * Changes a key only if it still has the revision that the user saw, which is 0 for a new key. The
 * key goes in a transaction's body, because a browser would rewrite a path such as `a/../b`.
 */
async function changeKey(key: string, seenRevision: number, operation: object): Promise<void> {
  const compare = [{ key, mod_revision: seenRevision }];
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the HTTP API
  const body = { compare, then: [{ ...operation, key }] };
  const { succeeded } = await call('POST /v1/txn', { text: JSON.stringify(body) });
  if (succeeded) return;
  if (seenRevision === 0)
    throw new ApiError('conflict', 'this key already exists', 'Choose another name.');
  const hint = 'Close this dialog to see its current value.';
  throw new ApiError('conflict', 'another client changed the key, so it was left as it is', hint);
}

const ValueField = ({ value }: { readonly value: string }) => (
  <Field label="Value">
    <textarea name="value" rows={10} spellcheck={false} defaultValue={value} />
  </Field>
);

export function CreateKeyAction({ prefix }: { readonly prefix: string }) {
  const access = useAccess();
  const writablePrefix = access.can('keys:write', prefix)
    ? prefix
    : (access.prefixes('keys:write')[0] ?? '');
  const body = (
    <>
      <Field label="Key">
        <input
          name="key"
          required
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          defaultValue={writablePrefix}
        />
      </Field>
      <ValueField value="" />
      <Field label="Time to live in seconds (optional)">
        <input name="ttl" type="number" min="0.001" step="any" />
      </Field>
    </>
  );
  const create = async (field: (name: string) => string): Promise<void> => {
    const key = field('key');
    const ttl = field('ttl') === '' ? undefined : Number(field('ttl'));
    await changeKey(key, 0, { op: 'put', value: withLineEnding(field('value'), '\n'), ttl });
    navigate('/data', { prefix, key });
  };
  return (
    <Action
      class="primary"
      icon="plus"
      label="New key"
      needs={['keys:write', writablePrefix]}
      dialog={{ title: 'New key', body, submitLabel: 'Create' }}
      run={create}
      done="The key was created."
    />
  );
}

const withLineEnding = (text: string, ending: string): string => text.replaceAll(/\r?\n/g, ending);

/** Returns the fields of a put that keep the key's lease, or restart its own TTL. */
async function keepExpiry({ lease }: KeyItem): Promise<object> {
  if (lease === undefined) return {};
  const found = await call('GET /v1/leases/{id}', { params: { id: lease }, query: { limit: 1 } });
  return found.private ? { ttl: found.ttl_ms / 1000 } : { lease };
}

type ItemProps = { readonly name: string; readonly item: KeyItem };

export function EditKeyAction({ name, item }: ItemProps) {
  const ending = item.value === undefined ? undefined : detectLineEnding(item.value);
  const body = (
    <>
      <p>
        <Name text={name} />
      </p>
      <ValueField value={item.value ?? ''} />
      {item.lease !== undefined && (
        <p class="muted">The key keeps its lease. A TTL of its own starts again.</p>
      )}
    </>
  );
  const save = async (field: (name: string) => string): Promise<void> => {
    const value = withLineEnding(field('value'), ending ?? '\n');
    const put = { op: 'put', value, type: item.type || undefined, ...(await keepExpiry(item)) };
    await changeKey(name, item.mod_revision, put);
  };
  return (
    <Action
      label="Edit"
      needs={['keys:write', name]}
      obstacle={
        ending === undefined ? 'Editing would corrupt binary data or mixed line endings' : undefined
      }
      dialog={{ title: 'Edit key', body, submitLabel: 'Save' }}
      run={save}
      done="The key was saved."
    />
  );
}

export const DeleteKeyAction = ({ name, item }: ItemProps) => (
  <Action
    label="Delete"
    isDestructive
    needs={['keys:write', name]}
    dialog={{ title: 'Delete this key?', body: <Name text={name} /> }}
    run={() => changeKey(name, item.mod_revision, { op: 'delete' })}
    done="The key was deleted."
  />
);
