import type { EtcdClient, Message } from '../../fixtures/etcd-client.ts';
import { until } from '../../fixtures/until.ts';
import { bytes } from './random-requests.ts';

const markerKey = bytes('marker');

/** Records what one watch stream receives, independent of how events are split into responses. */
export class WatchRecorder {
  /** The events and status changes of each watch ID. */
  readonly records = new Map<string, unknown[]>();
  readonly #client: EtcdClient;
  readonly #stream: ReturnType<EtcdClient['stream']>;
  readonly #responses: Message[] = [];
  readonly #compactedIds = new Set<string>();
  #error: Error | undefined;

  constructor(client: EtcdClient) {
    this.#client = client;
    this.#stream = client.stream('Watch.Watch');
    this.#stream.on('data', response => this.#record(response));
    this.#stream.on('error', error => {
      this.#error = error;
    });
  }

  /** Creates a watch and returns its ID, which is -1 if it was refused. */
  async create(request: object): Promise<string> {
    // A linearizable read first brings the member up to date, which fixes where the watch starts.
    await this.#client.call('KV.Range', { key: markerKey });
    this.#stream.write({ create_request: request });
    return (await this.#next('a watch to be created', ({ created }) => created)).watch_id;
  }

  async cancel(id: string): Promise<void> {
    this.#stream.write({ cancel_request: { watch_id: id } });
    await this.#next('a cancellation', ({ canceled, watch_id }) => canceled && watch_id === id);
  }

  /** Waits for a progress response, which must follow every event up to its revision. */
  async catchUp(): Promise<void> {
    // etcd reports no progress on a stream without watches, or with one that starts in the future.
    const id = await this.create({ key: markerKey });
    await this.#client.call('KV.Put', { key: markerKey });
    const { revision } = (await this.#client.call('KV.Put', { key: markerKey })).header;
    await until(`progress to revision ${revision}`, () => {
      // etcd drops the request if a watch is behind.
      this.#stream.write({ progress_request: {} });
      return this.#take(
        ({ watch_id, created, header }) =>
          watch_id === '-1' && !created && header.revision === revision,
      );
    });
    await this.cancel(id);
  }

  close(): void {
    this.#stream.cancel();
  }

  #record(response: Message): void {
    const { watch_id, created, canceled, compact_revision, events } = response;
    // etcd keeps a compacted watch, and reports no progress, until the client cancels it too. We
    // free the watch at once, so only etcd confirms that cancellation.
    if (this.#compactedIds.delete(watch_id) && canceled) return;
    if (Number(compact_revision) > 0) {
      this.#compactedIds.add(watch_id);
      this.#stream.write({ cancel_request: { watch_id } });
    }
    this.#responses.push(response);
    const status = created || canceled ? [{ created, canceled, compact_revision }] : [];
    const records = [...(this.records.get(watch_id) ?? []), ...status, ...events];
    if (records.length > 0) this.records.set(watch_id, records);
  }

  #next(description: string, isMatch: (response: Message) => boolean): Promise<Message> {
    return until(description, () => this.#take(isMatch));
  }

  /** Returns the first matching response, if any, and discards the responses up to it. */
  #take(isMatch: (response: Message) => boolean): Message {
    if (this.#error !== undefined) throw this.#error;
    const index = this.#responses.findIndex(isMatch);
    return index < 0 ? undefined : this.#responses.splice(0, index + 1).at(-1);
  }
}
