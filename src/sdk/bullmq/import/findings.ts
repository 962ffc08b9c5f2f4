const namedFindingsMax = 10;

/** Counts findings of one kind, and keeps the first few. */
export class Findings {
  readonly #examples: string[] = [];
  #count = 0;

  get count(): number {
    return this.#count;
  }

  add(finding: string): void {
    this.#count += 1;
    if (this.#examples.length < namedFindingsMax) this.#examples.push(finding);
  }

  /** Returns one indented line per example, each after a line break. */
  format(): string {
    const restCount = this.#count - this.#examples.length;
    const lines = restCount > 0 ? [...this.#examples, `and ${restCount} more`] : this.#examples;
    return lines.map(line => `\n  ${line}`).join('');
  }
}

const quotedMaxLength = 120;
const quote = (text: string): string => JSON.stringify(text.slice(0, quotedMaxLength));

export const describeQueue = (queue: string): string => `queue ${quote(queue)}`;

/** Names a job or another part of a queue in a message. */
export const describe = (kind: string, id: string, queue: string): string =>
  `${kind} ${quote(id)} of ${describeQueue(queue)}`;
