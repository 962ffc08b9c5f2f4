import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { decodeQuery, encodeAnswer, queryText } from '../../machines/runtime/query.ts';
import type { QueryAnswer, QueryFields, QueryName } from '../../machines/runtime/registry.ts';
import type { QueryReply } from '../../transport/generated/gossipraft/QueryReply.ts';
import type { QueryRequest__Output as QueryRequest } from '../../transport/generated/gossipraft/QueryRequest.ts';
import { messageMaxBytes } from '../../transport/grpc/channel-options.ts';
import { readConsistency, writeConsistency } from '../../transport/wire/consistency.ts';
import { written } from '../../transport/wire/validate.ts';
import type { ServerContext } from '../core/server-context.ts';
import type { Unary } from './handlers.ts';
import { refused, refusedByHost } from './rejections.ts';
import { reportFailure } from './request-failure.ts';

type WireAnswer = NonNullable<QueryReply['answer']>;
type WireView = NonNullable<WireAnswer['view']>;

/** Share of the client's timeout spent waiting, so that a rejection still arrives in time. */
const waitShare = 0.9;
/** An oversized gRPC message would end the stream that other queries share. */
const responseMaxBytes = messageMaxBytes - 1024;

/** Handles Query: reads from one state machine and reports the consistency achieved. */
export const query =
  (context: ServerContext): Unary<QueryRequest, QueryReply> =>
  async (request, reply, leftMs) =>
    reply((await findAnswer(context, request, leftMs))());

/**
 * Runs a query within the client's remaining time and returns a function that encodes the reply.
 * The result shares memory with the state, while its encoding may take megabytes, so the caller
 * encodes it only when it can be sent.
 */
export async function findAnswer(
  context: ServerContext,
  request: QueryRequest,
  leftMs: number,
): Promise<() => QueryReply> {
  try {
    const encode = await runQuery(context, request, leftMs);
    return () => {
      try {
        return encode();
      } catch (error) {
        return { refused: reportFailure(context, error) };
      }
    };
  } catch (error) {
    const refusal = reportFailure(context, error);
    return () => ({ refused: refusal });
  }
}

async function runQuery(
  context: ServerContext,
  request: QueryRequest,
  leftMs: number,
): Promise<() => QueryReply> {
  const asked = understand(request, waitShare * leftMs);
  if ('refused' in asked) return () => asked;
  const { name, fields, demand } = asked;
  tellOfRequest(context, name, fields);
  const { requestTimes } = context;
  const askedAtMs = requestTimes === undefined ? 0 : performance.now();
  const found = await context.queries.ask(name, fields, demand);
  const { answer } = found;
  if (answer === undefined) return () => ({ refused: refusedByHost(found.refused) });
  if (name === 'services.duties') {
    requestTimes?.answered(answer as QueryAnswer<'services.duties'>, askedAtMs);
  }
  const { leaseRemainingMs, staleMs } = found.warrant;
  const consistency = writeConsistency(found.warrant.consistency);
  const view = viewAt(context, found.index);
  return () => {
    const bytes = encodeAnswer(name, answer);
    if (bytes.length > responseMaxBytes) {
      const detail = `the response has ${bytes.length} bytes, the limit is ${responseMaxBytes}`;
      return { refused: refused('REFUSAL_TOO_LARGE', `${detail}; request a smaller page`) };
    }
    return {
      answer: written<WireAnswer>({ fields: bytes, view, consistency, leaseRemainingMs, staleMs }),
    };
  };
}

/** Describes how current this server is, for a result read at `appliedIndex`. */
function viewAt({ host, nodeId }: ServerContext, appliedIndex: number): WireView {
  const { term, leader, knownCommitIndex } = host.view();
  return written<WireView>({ server: nodeId, term, appliedIndex, knownCommitIndex, leader });
}

function understand(
  { name, fields, consistency, maxStalenessMs, minIndex }: QueryRequest,
  waitMaxMs: number,
) {
  const known = readConsistency(consistency);
  try {
    if (known === undefined) throw new MalformedBytes('unknown consistency level');
    if (!Number.isSafeInteger(minIndex))
      throw new MalformedBytes('minIndex must be a safe integer');
    const query = decodeQuery(name as QueryName, fields);
    const demand = { consistency: known, maxStalenessMs, minIndex, waitMaxMs };
    return { name: name as QueryName, fields: query, demand };
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    return { refused: refused('REFUSAL_INVALID', error.message) };
  }
}

function tellOfRequest(
  { textRecords, host }: ServerContext,
  name: QueryName,
  fields: QueryFields<QueryName>,
): void {
  if (textRecords === undefined || host.view().role !== 'leader') return;
  textRecords.tell({ type: 'requestReceived', operation: queryText(name, fields) });
}
