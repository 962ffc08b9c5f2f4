import { ApiError } from '../../api/http.ts';
import { detectLineEnding, formatValue, type KeyItem } from '../../model/keys.ts';
import { navigate } from '../../state/location.ts';
import { useAccess } from '../../state/session.ts';
import { useStore } from '../../state/store.ts';
import { Action, type ActionContext } from '../../ui/action.tsx';
import { Field } from '../../ui/forms.tsx';
import { Code, Name } from '../../ui/text.tsx';
import { changeKey, KeyEdit } from './key-changes.ts';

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
  const create = async ({ field, write }: ActionContext): Promise<void> => {
    const key = field('key');
    const ttl = field('ttl') === '' ? undefined : Number(field('ttl'));
    const put = { op: 'put', value: withLineEnding(field('value'), '\n'), ttl };
    if (!(await changeKey(write, key, 0, put)))
      throw new ApiError('conflict', 'this key already exists', 'Choose another name.');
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

type ItemProps = { readonly name: string; readonly item: KeyItem };

/** Shows the value that has replaced the one from which the draft began. */
function Conflict({ edit, original }: { readonly edit: KeyEdit; readonly original: KeyItem }) {
  const base = useStore(edit.base);
  if (base === undefined || base === original) return null;
  return (
    <div class="field">
      <span>Stored now, at revision {base.mod_revision}</span>
      <Code label="Stored now" text={formatValue(base)} />
    </div>
  );
}

export function EditKeyAction({ name, item }: ItemProps) {
  const ending = item.value === undefined ? undefined : detectLineEnding(item.value);
  // A dialog keeps the edit of the render in which it was opened.
  const edit = new KeyEdit(name, item);
  const body = (
    <>
      <p>
        <Name text={name} />
      </p>
      <ValueField value={item.value ?? ''} />
      <Conflict edit={edit} original={item} />
      {item.lease !== undefined && (
        <p class="muted">The key keeps its lease. A TTL of its own starts again.</p>
      )}
    </>
  );
  return (
    <Action
      label="Edit"
      needs={['keys:write', name]}
      obstacle={
        ending === undefined ? 'Editing would corrupt binary data or mixed line endings' : undefined
      }
      dialog={{ title: 'Edit key', body, submitLabel: 'Save' }}
      run={({ field, write }) => edit.save(write, withLineEnding(field('value'), ending ?? '\n'))}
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
    run={async ({ write }) => {
      if (await changeKey(write, name, item.mod_revision, { op: 'delete' })) return;
      const hint = 'Close this dialog to see its current value.';
      throw new ApiError('conflict', 'the key has changed, so it was not deleted', hint);
    }}
    done="The key was deleted."
  />
);
