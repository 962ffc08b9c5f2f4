import type { InProcessCluster } from './in-process-cluster.ts';

type EntriesPage = {
  readonly entries: readonly { readonly seq: number; readonly data: unknown }[];
};
type KeysPage = {
  readonly keys: readonly { readonly key: string; readonly value: unknown }[];
};

const pageLimit = 700;
const keyCount = 20;

/** A response that a correct cluster can never return. */
export class WrongAnswer extends Error {
  override readonly name = 'WrongAnswer';
}

/** Records acknowledged writes and verifies that the cluster still returns them. */
export class AcknowledgedWrites {
  readonly #cluster: InProcessCluster;
  /** The JSON of each acknowledged journal entry, in order. */
  readonly #objects: string[] = [];
  readonly #keys = new Map<string, string>();
  #count = 0;
  /** The reason the last verification returned false. */
  problem = '';

  constructor(cluster: InProcessCluster) {
    this.#cluster = cluster;
  }

  get objectCount(): number {
    return this.#objects.length;
  }

  /** Appends `objectCount` journal entries and writes one key. Throws if a write fails. */
  async write(objectCount: number): Promise<void> {
    this.#count += 1;
    const text = 'x'.repeat(40);
    const objects = Array.from({ length: objectCount }, (_, index) => ({
      batch: this.#count,
      place: index,
      text,
    }));
    await this.#sendOrThrow('POST', '/put_all', objects);
    this.#objects.push(...objects.map(object => JSON.stringify(object)));
    const key = `key${this.#count % keyCount}`;
    await this.#sendOrThrow('PUT', `/v1/kv/${key}`, this.#count);
    this.#keys.set(key, String(this.#count));
  }

  async #sendOrThrow(method: string, path: string, body: unknown): Promise<void> {
    const { status, text } = await this.#cluster.send(method, path, body);
    if (status >= 300) throw new Error(`${method} ${path}: ${status} ${text}`);
  }

  /**
   * Returns whether `server` (by default, the leader) can serve all acknowledged writes yet. Throws
   * if it returns wrong data.
   */
  async areReadable(server?: string): Promise<boolean> {
    return (await this.#areEntriesReadable(server)) && (await this.#areKeysReadable(server));
  }

  async #areEntriesReadable(server: string | undefined): Promise<boolean> {
    const serverParam = server === undefined ? '' : `&server=${server}`;
    let nextSeq = 1;
    while (nextSeq <= this.#objects.length) {
      const path = `/v1/entries?from=${nextSeq}&limit=${pageLimit}${serverParam}`;
      const { status, text } = await this.#cluster.send('GET', path);
      if (status !== 200) return this.#recordProblem(`${path}: ${text}`);
      const { entries } = JSON.parse(text) as EntriesPage;
      for (const [index, { seq, data }] of entries.entries()) {
        const expected = this.#objects[nextSeq + index - 1];
        if (seq === nextSeq + index && JSON.stringify(data) === expected) continue;
        throw new WrongAnswer(
          `${path}: expected entry ${nextSeq + index}, got ${JSON.stringify({ seq, data })}`,
        );
      }
      nextSeq += entries.length;
      if (entries.length > 0) continue;
      const problem = `${path}: acknowledged entries are missing`;
      // A single server may lag, but a read through the leader must be complete.
      if (server === undefined) throw new WrongAnswer(problem);
      return this.#recordProblem(problem);
    }
    return true;
  }

  async #areKeysReadable(server: string | undefined): Promise<boolean> {
    const consistency = server === undefined ? 'quorum' : `local&server=${server}`;
    const path = `/v1/kv?prefix=key&limit=1000&consistency=${consistency}`;
    const { status, text } = await this.#cluster.send('GET', path);
    if (status !== 200) return this.#recordProblem(`${path}: ${text}`);
    const { keys } = JSON.parse(text) as KeysPage;
    const storedValues = new Map(keys.map(({ key, value }) => [key, String(value)]));
    const mismatch = [...this.#keys].find(([key, value]) => storedValues.get(key) !== value);
    if (mismatch === undefined) return true;
    const problem = `${path}: ${mismatch[0]} is ${storedValues.get(mismatch[0])}, not ${mismatch[1]}`;
    if (server === undefined) throw new WrongAnswer(problem);
    return this.#recordProblem(problem);
  }

  #recordProblem(problem: string): false {
    this.problem = problem;
    return false;
  }
}
