import { escapeControls } from '../common/events/control-characters.ts';

/** A request that was refused for its credentials or rights. */
export type DeniedRequest = {
  /** The client's host, with or without a port. */
  readonly address: string;
  /** The claimed identity, such as `token ID`. Undefined without credentials. */
  readonly caller: string | undefined;
  /** What was requested, such as `GET /v1/cluster`. Defaults to `a request`. */
  readonly request?: string;
  readonly detail: string;
};

const intervalMs = 10_000;
const linesPerIntervalMax = 20;
/** Keeps one caller that retries in a loop from hiding the others. */
const linesPerCallerMax = 3;
const lineMaxLength = 500;
/** A client can put a token anywhere, such as in a key that a denial names. */
const secretPattern = /(grt_[0-9a-f]{16}_)[\w-]+/g;

/** Logs denials at a limited rate, and the number of those that it left out. */
export class DenialLog {
  readonly #warn: (line: string) => void;
  readonly #lineCountsByCaller = new Map<string, number>();
  #lineCount = 0;
  #suppressedCount = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(warn: (line: string) => void) {
    this.#warn = warn;
  }

  record({
    address,
    caller = 'no credentials',
    request = 'a request',
    detail,
  }: DeniedRequest): void {
    this.#timer ??= setTimeout(() => this.flush(), intervalMs).unref();
    const key = `${caller} ${address.replace(/(?<!:):\d+$/, '')}`;
    const callerLineCount = this.#lineCountsByCaller.get(key) ?? 0;
    if (this.#lineCount >= linesPerIntervalMax || callerLineCount >= linesPerCallerMax) {
      this.#suppressedCount += 1;
      return;
    }
    this.#lineCount += 1;
    this.#lineCountsByCaller.set(key, callerLineCount + 1);
    const line = `denied ${request} from ${address} (${caller}): ${detail}`;
    this.#warn(escapeControls(line.replace(secretPattern, '$1...').slice(0, lineMaxLength)));
  }

  /** Ends the current interval. Call it before the process stops. */
  flush(): void {
    if (this.#suppressedCount > 0) this.#warn(`suppressed ${this.#suppressedCount} more denials`);
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#lineCountsByCaller.clear();
    this.#lineCount = 0;
    this.#suppressedCount = 0;
  }
}
