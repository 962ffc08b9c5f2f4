import type { ReadGuarantee } from '../../../host/core/read-barrier.ts';
import { copyQueryResult, encodeQueryResult } from '../../../machines/runtime/query.ts';
import type { QueryName, QueryResult } from '../../../machines/runtime/registry.ts';
import type { JobNotes } from '../../../transport/generated/gossipraft/JobNotes.ts';
import type { QueryReply } from '../../../transport/generated/gossipraft/QueryReply.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import { messageMaxBytes } from '../../../transport/grpc/channel-options.ts';
import { ClientToServer } from '../../../transport/grpc/proto-definitions.ts';
import { recodeReply } from '../../../transport/local/defaults.ts';
import type { LocalAnswer, LocalReply } from '../../../transport/local/local-server.ts';
import { writeConsistency } from '../../../transport/wire/consistency.ts';
import { writeEntryTraces } from '../../../transport/wire/entry-traces.ts';
import { asWireMessage } from '../../../transport/wire/validate.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { createRefusal } from '../rejections.ts';
import { reportFailure } from '../request-failure.ts';

/** A reply whose result still shares keys and values with the state. Its methods never throw. */
export type PreparedReply = {
  /** An estimate of the result's size, which is also about that of its encoding. */
  readonly sizeBytes: number;
  /** Returns the reply for the network. */
  encode(): QueryReply;
  /** Returns the reply for a client in this process. */
  copy(): LocalReply;
};

type WireAnswer = NonNullable<QueryReply['answer']>;
type Served = {
  readonly answer: QueryResult<QueryName>;
  readonly guarantee: ReadGuarantee;
  readonly index: number;
};

/**
 * Maximum size of a query response. Exceeding the gRPC message limit would end the stream that
 * other queries share.
 */
const responseMaxBytes = messageMaxBytes - 1024;
/** The estimate counts a character as one byte, and UTF-8 may need three. */
const surelyFittingBytes = responseMaxBytes / 4;
const fieldBytes = 12;
/** Results are lists of records. Anything deeper is small, or belongs to the state. */
const estimatedDepthMax = 6;

const recode = (reply: QueryReply) => recodeReply(ClientToServer.service.Query, reply);

export const prepareRefusal = (refused: Refused): PreparedReply => ({
  sizeBytes: 0,
  encode: () => ({ refused }),
  copy: () => ({ refused: recode({ refused }).refused ?? null }),
});

export class PreparedAnswer implements PreparedReply {
  readonly sizeBytes: number;
  readonly #context: ServerContext;
  readonly #name: QueryName;
  readonly #served: Served;
  readonly #jobNotes: JobNotes[];
  /** How current this server was when it had the result. */
  readonly #view: LocalAnswer['view'];

  constructor(context: ServerContext, name: QueryName, served: Served, jobNotes: JobNotes[]) {
    this.sizeBytes = estimateBytes(served.answer);
    this.#context = context;
    this.#name = name;
    this.#served = served;
    this.#jobNotes = jobNotes;
    const { term, leader, knownCommitIndex } = context.host.view();
    this.#view = asWireMessage<NonNullable<LocalAnswer['view']>>({
      server: context.nodeId,
      term,
      appliedIndex: served.index,
      knownCommitIndex,
      leader,
    });
  }

  encode(): QueryReply {
    try {
      const fields = encodeQueryResult(this.#name, this.#served.answer);
      if (fields.length > responseMaxBytes) {
        const detail = `the response has ${fields.length} bytes, the limit is ${responseMaxBytes}`;
        return { refused: createRefusal('REFUSAL_TOO_LARGE', `${detail}; request a smaller page`) };
      }
      return { answer: this.#toAnswer(fields, undefined, this.#jobNotes) as WireAnswer };
    } catch (error) {
      return { refused: reportFailure(this.#context, error) };
    }
  }

  copy(): LocalReply {
    // The limit must not depend on which gateway a client happens to reach.
    const refused = this.sizeBytes > surelyFittingBytes && this.encode().refused;
    if (refused) return prepareRefusal(refused).copy();
    try {
      const result = copyQueryResult(this.#name, this.#served.answer);
      const jobNotes = this.#jobNotes;
      const notes = jobNotes.length === 0 ? [] : recode({ answer: { jobNotes } }).answer?.jobNotes;
      return { answer: this.#toAnswer(undefined, result, notes) as LocalAnswer };
    } catch (error) {
      return prepareRefusal(reportFailure(this.#context, error)).copy();
    }
  }

  #toAnswer(fields: Buffer | undefined, result: unknown, jobNotes: unknown): unknown {
    const { answer, guarantee } = this.#served;
    return {
      fields,
      result,
      view: this.#view,
      consistency: writeConsistency(guarantee.consistency),
      leaseRemainingMs: guarantee.leaseRemainingMs,
      staleMs: guarantee.staleMs,
      jobNotes,
      entryTraces: isEntryPage(this.#name)
        ? writeEntryTraces((answer as QueryResult<'journal.select'>).entries)
        : [],
    };
  }
}

const isEntryPage = (name: QueryName): boolean =>
  name === 'journal.select' ||
  name === 'journal.selectStreams' ||
  name === 'journal.continueStream';

export function estimateBytes(value: unknown, depth = 0): number {
  if (typeof value === 'string') return fieldBytes + value.length;
  if (typeof value !== 'object' || value === null || depth > estimatedDepthMax) return fieldBytes;
  if (value instanceof Uint8Array) return fieldBytes + value.length;
  let bytes = fieldBytes;
  if (Array.isArray(value)) for (const item of value) bytes += estimateBytes(item, depth + 1);
  else for (const name in value) bytes += estimateBytes(value[name as never], depth + 1);
  return bytes;
}
