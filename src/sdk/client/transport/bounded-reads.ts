import { RequestProblem } from '../../../api/core/problem.ts';
import { system } from '../../../common/platform/system.ts';

/** How long a client reads only at the leader after a gateway has refused the fields. */
const refusalPauseMs = 60_000;
/** A server that has been cut off for longer leaves its consumers to the leader. */
const consumerStalenessMs = 2000;

export type BoundedFields = {
  readonly consistency: 'bounded';
  readonly maxStalenessMs: number;
  readonly minIndex: number | undefined;
};

/** Lets a consumer use any current server that has applied its last commit, if it has made one. */
export const readAfter = (commitIndex: number): BoundedFields => ({
  consistency: 'bounded',
  maxStalenessMs: consumerStalenessMs,
  minIndex: commitIndex || undefined,
});

/** Gateways up to 0.9.0 refuse `bounded` reads of the journal. They get linearizable ones instead. */
export class BoundedFallback {
  #refusedUntilMs = 0;

  async send<Fields extends { readonly consistency?: unknown }, Result>(
    fields: Fields,
    send: (fields: Fields) => Promise<Result>,
  ): Promise<Result> {
    if (fields.consistency !== 'bounded') return await send(fields);
    try {
      if (system.now() >= this.#refusedUntilMs) return await send(fields);
    } catch (error) {
      const isRefusal =
        error instanceof RequestProblem && ['badParameter', 'wrongShape'].includes(error.code);
      if (!isRefusal) throw error;
      this.#refusedUntilMs = system.now() + refusalPauseMs;
    }
    return await send({
      ...fields,
      consistency: undefined,
      maxStalenessMs: undefined,
      minIndex: undefined,
    });
  }
}
