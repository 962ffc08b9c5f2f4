import pLimit from 'p-limit';
import { readStateHeader } from '../source/summary.ts';
import { type ObjectStore, StoreError } from '../stores/store.ts';
import type { Base, Catalog } from './catalog.ts';
import {
  ArchivedObjectError,
  type BackupObject,
  type Content,
  concurrentRequestsMax,
  DamagedObjectError,
  type ObjectKind,
  readObject,
} from './objects.ts';

/** Each base checks this share of the journal objects, and at least this many. */
const checkedShare = 1 / 8;
const checkedObjectsMin = 32;

/** Reads stored objects for a backup, which must go on if they are damaged or cannot be read. */
export class Inspector {
  /** The objects that were damaged at their last read. */
  readonly damagedKeys = new Set<string>();
  readonly #archivedKeys = new Set<string>();
  readonly #store: ObjectStore;
  readonly #report: (message: string) => void;
  #hasWarned = false;

  constructor(store: ObjectStore, report: (message: string) => void) {
    this.#store = store;
    this.#report = report;
  }

  /** The objects that a restore cannot read, because they are damaged or archived. */
  get unusableKeys(): ReadonlySet<string> {
    return new Set([...this.damagedKeys, ...this.#archivedKeys]);
  }

  /** Forgets the unusable objects, once a base has replaced them. */
  reset(): void {
    this.damagedKeys.clear();
    this.#archivedKeys.clear();
  }

  /** Returns undefined for a damaged object, and if the store refuses the read. */
  async read<Kind extends ObjectKind>(object: {
    readonly kind: Kind;
    readonly key: string;
  }): Promise<Content<Kind> | undefined> {
    try {
      const content = await readObject(this.#store, object);
      this.damagedKeys.delete(object.key);
      return content;
    } catch (error) {
      if (error instanceof DamagedObjectError) {
        this.#noteUnusable(error);
        return undefined;
      }
      if (!(error instanceof StoreError) || error.isTransient) throw error;
      if (!this.#hasWarned)
        this.#report(
          `warning: the backup cannot check stored objects for damage, or remove trimmed entries from them: ${error.message}`,
        );
      this.#hasWarned = true;
      return undefined;
    }
  }

  #noteUnusable(error: DamagedObjectError): void {
    const keys = error instanceof ArchivedObjectError ? this.#archivedKeys : this.damagedKeys;
    if (!keys.has(error.key)) this.#report(error.message);
    keys.add(error.key);
  }

  async findsDamage(objects: readonly BackupObject[]): Promise<boolean> {
    const limit = pLimit(concurrentRequestsMax);
    await limit
      .map(objects, async object => void (await this.read(object)))
      .finally(() => limit.clearQueue());
    return objects.some(({ key }) => this.damagedKeys.has(key));
  }

  /** Checks the journal objects after those that the last base checked. Returns where it ended. */
  async checkJournal(catalog: Catalog, isUrgent: boolean): Promise<number> {
    const { checkedSeq = 0 } = catalog.summaries.at(-1) ?? {};
    const base = catalog.bases.at(-1);
    const { firstSeq = 0 } = base ?? {};
    const reused = catalog.journal
      .filter(({ last, archiveClass }) => last >= firstSeq && archiveClass === undefined)
      .sort((a, b) => Number(a.first <= checkedSeq) - Number(b.first <= checkedSeq));
    const share = reused.slice(
      0,
      Math.max(checkedObjectsMin, isUrgent ? 0 : Math.ceil(reused.length * checkedShare)),
    );
    await this.findsDamage(share);
    // A store archives objects by their age, so one that the base needs is rarely the only one.
    if (base && catalog.without(this.#archivedKeys).listLostEntries(base).length > 0)
      await this.findsDamage(reused.slice(share.length));
    return share.at(-1)?.first ?? 0;
  }

  async readLogTimeMs(catalog: Catalog, base: Base): Promise<number | undefined> {
    const summary = catalog.summaries.find(({ id }) => id === base.id);
    if (summary !== undefined) return summary.logMs;
    // Release 0.7.0 stored no summaries.
    const [part] = catalog.listStateParts(base);
    const [record] = (part && (await this.read(part))) ?? [];
    return record && readStateHeader(record).clock.nowMs;
  }

  noteArchived({ objects }: Catalog): void {
    for (const { key, archiveClass } of objects)
      if (archiveClass !== undefined) this.#archivedKeys.add(key);
  }

  reportArchived({ objects }: Catalog): void {
    const archived = objects.filter(({ archiveClass }) => archiveClass !== undefined);
    const [example] = archived;
    if (example === undefined) return;
    this.#report(
      `warning: a restore cannot read ${archived.length} archived objects, such as ` +
        `${this.#store.name}${example.key} (${example.archiveClass}); exclude the target from the ` +
        'lifecycle rule, and copy them back to a class with instant access',
    );
  }
}
