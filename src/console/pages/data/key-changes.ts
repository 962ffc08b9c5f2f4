import { ApiError, call, toApiError } from '../../api/http.ts';
import { isNotFound } from '../../api/use-resource.ts';
import type { Write } from '../../api/writer.ts';
import type { KeyItem } from '../../model/keys.ts';
import { Store } from '../../state/store.ts';

/**
 * Changes a key only if it still has the revision that the user saw, which is 0 for a new key, and
 * returns whether it had. The key goes in a transaction's body, because a browser would rewrite a
 * path such as `a/../b`.
 */
export async function changeKey(
  write: Write,
  key: string,
  seenRevision: number,
  operation: object,
): Promise<boolean> {
  const compare = [{ key, mod_revision: seenRevision }];
  // biome-ignore lint/suspicious/noThenProperty: `then` is a field of the HTTP API
  const body = { compare, then: [{ ...operation, key }] };
  return (await write('POST /v1/txn', { text: JSON.stringify(body) })).succeeded;
}

/** An edit of one key. It replaces only a version that the user has seen. */
export class KeyEdit {
  /** The version that a save replaces. Undefined if the key has been deleted. */
  readonly base: Store<KeyItem | undefined>;
  readonly #name: string;
  /** Read once for each base, so that a repeated save is the same request. */
  #expiry: object | undefined;

  constructor(name: string, item: KeyItem) {
    this.#name = name;
    this.base = new Store<KeyItem | undefined>(item);
  }

  /** Throws if the key has changed, and makes its current version the base. */
  async save(write: Write, value: string): Promise<void> {
    const { type, lease, mod_revision: revision = 0 } = this.base.value ?? {};
    this.#expiry ??= await keepExpiry(lease);
    const put = { op: 'put', value, type: type || undefined, ...this.#expiry };
    if (await changeKey(write, this.#name, revision, put)) return;
    const { keys } = await call('GET /v1/kv', { query: { prefix: this.#name, limit: 1 } });
    this.base.set(keys.find(({ key }) => key === this.#name));
    this.#expiry = undefined;
    const [event, remedy] =
      this.base.value === undefined
        ? ['was deleted', 'create it']
        : ['changed', 'replace the stored value'];
    const detail = `the key ${event} after you opened it, so your value was not saved`;
    throw new ApiError('conflict', detail, `Save again to ${remedy}.`);
  }
}

/** Returns the fields of a put that keep the key's lease, or restart its own TTL. */
async function keepExpiry(lease: number | undefined): Promise<object> {
  if (lease === undefined) return {};
  try {
    const found = await call('GET /v1/leases/{id}', { params: { id: lease }, query: { limit: 1 } });
    return found.private ? { ttl: found.ttl_ms / 1000 } : { lease };
  } catch (error) {
    // A key does not outlive its lease, so the comparison will report the change.
    if (isNotFound(toApiError(error))) return {};
    throw error;
  }
}
