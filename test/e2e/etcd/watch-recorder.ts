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

  /**
   * Waits until every watch has caught up. etcd's progress responses can overtake events, so this
   * watches two writes instead: one from history, which etcd serves together with the other
   * lagging watches, and a live one after it.
   */
  async catchUp(): Promise<void> {
    const write = async () =>
      (await this.#client.call('KV.Put', { key: markerKey })).header.revision;
    const receive = (id: string, revision: string) =>
      this.#next(
        `revision ${revision}`,
        ({ watch_id, events }) => watch_id === id && events.at(-1)?.kv.mod_revision === revision,
      );
    const pastRevision = await write();
    const id = await this.create({ key: markerKey, start_revision: pastRevision });
    await receive(id, pastRevision);
    const revision = await write();
    await receive(id, revision);
    await this.cancel(id);
    this.#stream.write({ progress_request: {} });
    await this.#next('progress', ({ watch_id, created }) => watch_id === '-1' && !created);
  }

  close(): void {
    this.#stream.cancel();
  }

  #record(response: Message): void {
    this.#responses.push(response);
    const { watch_id, created, canceled, compact_revision, events } = response;
    const status = created || canceled ? [{ created, canceled, compact_revision }] : [];
    const records = [...(this.records.get(watch_id) ?? []), ...status, ...events];
    if (records.length > 0) this.records.set(watch_id, records);
  }

  /** Waits for a matching response, and discards the responses up to it. */
  #next(description: string, isMatch: (response: Message) => boolean): Promise<Message> {
    return until(description, () => {
      if (this.#error !== undefined) throw this.#error;
      const index = this.#responses.findIndex(isMatch);
      return index < 0 ? undefined : this.#responses.splice(0, index + 1).at(-1);
    });
  }
}
