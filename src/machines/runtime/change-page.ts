import type { ChangeParts } from '../contract/machine.ts';

/**
 * Collects and encodes the changes for one message to a watcher. The changes of a revision are sent
 * together, so a caller spreads a very large one over several turns of the event loop.
 */
export class ChangePage<Change, Encoded> {
  readonly changes: Encoded[] = [];
  readonly #parts: ChangeParts<Change>;
  readonly #encode: (change: Change) => Encoded;
  #through: number | undefined;

  constructor(parts: ChangeParts<Change>, encode: (change: Change) => Encoded) {
    this.#parts = parts;
    this.#encode = encode;
  }

  get isComplete(): boolean {
    return this.#through !== undefined;
  }

  /**
   * Adds the next part, if any. Returns the last cursor that the page covers once it is complete.
   * Throws `QueryRefused` if the changes have been compacted.
   */
  readPart(): number | undefined {
    if (this.#through !== undefined) return this.#through;
    const { done, value } = this.#parts.next();
    for (const change of value.changes) this.changes.push(this.#encode(change));
    if (done) this.#through = value.through;
    return this.#through;
  }
}
