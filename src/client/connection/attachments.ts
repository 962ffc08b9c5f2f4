import type { AttachedWork } from '../../transport/generated/gossipraft/AttachedWork.ts';

/** A Work stream whose requests travel in the messages of a command pipeline. */
export type AttachmentSource = {
  /** Removes and returns the requests for the next message. */
  takeDeferred(): AttachedWork[];
  /** Sends those requests on their own stream instead. */
  sendDeferred(): void;
  /** Called when messages may have been lost, with the probable new leader. */
  reconnect(leaderHint: string | undefined): void;
};

/** The Work streams that have attached requests to a pipeline's current connection. */
export class Attachments {
  readonly #waitingSources = new Set<AttachmentSource>();
  readonly #usedSources = new Set<AttachmentSource>();

  add(source: AttachmentSource): void {
    this.#waitingSources.add(source);
    this.#usedSources.add(source);
  }

  delete(source: AttachmentSource): void {
    this.#waitingSources.delete(source);
    this.#usedSources.delete(source);
  }

  /** Returns the requests for a message. The chunks of a large command carry none. */
  take(isChunked: boolean): AttachedWork[] {
    const work: AttachedWork[] = [];
    for (const source of this.#waitingSources) {
      if (isChunked) source.sendDeferred();
      else work.push(...source.takeDeferred());
    }
    this.#waitingSources.clear();
    return work;
  }

  /**
   * Attached requests are never sent twice, because a late copy of an answered claim would take
   * jobs that no worker receives. Their streams reconnect instead, which voids all copies.
   */
  onDisconnect(leaderHint: string | undefined): void {
    for (const source of this.#usedSources) source.reconnect(leaderHint);
    this.#usedSources.clear();
    this.#waitingSources.clear();
  }
}
