import { setTimeout as wait } from 'node:timers/promises';
import { encodeUtf8 } from '../../common/codec/byte-string.ts';
import type { Workloads } from '../../config/cluster-configuration.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { allowListMaxBytes } from '../../machines/services/allow-lists.ts';

type Allow = Workloads['allow'];
type Submit = (operation: Operation) => Promise<unknown>;

const retryDelayMinMs = 250;
const retryDelayMaxMs = 10_000;

/** The agent's allow list, which follows the configuration file and is published to the cluster. */
export class LiveAllowList {
  readonly #allow: Allow;
  readonly #node: string;
  readonly #submit: Submit;
  #publishedText: string | undefined;
  #isPublishing = false;
  #isClosed = false;

  /** @param allow Is changed in place, so the drivers that hold it must read it at each use. */
  constructor(allow: Allow, node: string, submit: Submit) {
    this.#allow = allow;
    this.#node = node;
    this.#submit = submit;
    this.#publish().catch(() => undefined);
  }

  replace(allow: Allow): void {
    // A setting that the file no longer has must not keep its old value.
    for (const setting of Object.keys(this.#allow)) Reflect.deleteProperty(this.#allow, setting);
    Object.assign(this.#allow, allow);
    this.#publish().catch(() => undefined);
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Retries until the cluster accepts the write. */
  async #publish(): Promise<void> {
    if (this.#isPublishing) return;
    this.#isPublishing = true;
    let delayMs = retryDelayMinMs;
    while (!this.#isClosed && this.#publishedText !== JSON.stringify(this.#allow)) {
      const text = JSON.stringify(this.#allow);
      const allow = Buffer.byteLength(text) > allowListMaxBytes ? undefined : encodeUtf8(text);
      // A write that fails may still take effect.
      this.#publishedText = undefined;
      try {
        await this.#submit({ op: 'services.publishAllowList', node: this.#node, allow });
        this.#publishedText = text;
      } catch {
        await wait(delayMs, undefined, { ref: false });
        delayMs = Math.min(2 * delayMs, retryDelayMaxMs);
      }
    }
    this.#isPublishing = false;
  }
}
