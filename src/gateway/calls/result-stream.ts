import { Outbox } from '../../common/memory/outbox.ts';
import { system } from '../../common/platform/system.ts';
import type { RouteContext } from '../http/context.ts';
import type { Exchange } from '../http/exchange.ts';
import { holdForRequest } from '../http/request-buffers.ts';
import { setRoleHeader } from '../http/role-header.ts';
import { streamHeaders } from '../http/sse.ts';

/** The response of `POST /v1/calls`. Results that are ready together share one event. */
export class ResultStream {
  readonly #ctx: Exchange;
  readonly #context: RouteContext;
  readonly #results: string[] = [];
  #missingCount: number;
  #outbox: Outbox | undefined;

  constructor(ctx: Exchange, context: RouteContext, callCount: number) {
    this.#ctx = ctx;
    this.#context = context;
    this.#missingCount = callCount;
    ctx.respond = false;
    ctx.status = 200;
    ctx.set({ 'Content-Type': 'text/event-stream', ...streamHeaders });
    // A write error means that the client has disconnected.
    ctx.res.on('error', () => undefined);
  }

  add(call: number, status: number, json: string): void {
    if (this.#results.length === 0) system.nextTick(() => this.#flush());
    this.#results.push(`{"call":${call},"status":${status},"body":${json}}`);
    this.#missingCount -= 1;
  }

  #flush(): void {
    const { res } = this.#ctx;
    // Stored JSON can have line breaks between its tokens, and they would end the event's data.
    const data = this.#results
      .splice(0)
      .join(',')
      .replace(/[\r\n]/g, ' ');
    res.cork();
    this.#outbox ??= this.#open();
    this.#outbox.write(Buffer.from(`event:results\ndata:[${data}]\n\n`));
    if (this.#missingCount === 0) this.#outbox.end(() => res.end());
    if (!res.writableEnded) res.uncork();
  }

  #open(): Outbox {
    setRoleHeader(this.#ctx, this.#context);
    this.#ctx.flushHeaders();
    return new Outbox(this.#ctx.res, holdForRequest(this.#ctx, 'response'));
  }
}
