import type { ServerUnaryCall, ServiceDefinition, sendUnaryData } from '@grpc/grpc-js';
import { bytesOf, endOfKey, utf8BytesOf } from '../../common/codec/byte-string.ts';
import { parseQuotaError } from '../../common/errors/quota-error.ts';
import { OwnSession } from '../../host/core/internal-session.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import { isReserved } from '../../machines/kv/reserved.ts';
import { only } from '../../machines/runtime/transaction.ts';
import type { ServeClientArgs__Output as Args } from '../../transport/generated/raft/ServeClientArgs.ts';
import type { ServeClientReply as Reply } from '../../transport/generated/raft/ServeClientReply.ts';
import type { GrpcService } from '../../transport/grpc/grpc-server.ts';
import { Raft } from '../../transport/grpc/proto-definitions.ts';
import type { ServerContext } from '../core/server-context.ts';
import { refusedByDisk, refusedByUpgrade } from './rejections.ts';

type StudentReply = { readonly data: string; readonly isDone: boolean };

/** Existing clients use different package and service names for the same messages. */
const serviceNames = ['raft.Raft', 'Raft', 'raft.RaftService', 'RaftService'];
const usage = 'expected "SET key value" or "GET key"';

/**
 * Handles ServeClient, the plain-text compatibility RPC (`SET key value`, `GET key`). Only the
 * leader executes requests; other servers reply with the leader's ID.
 */
export function serveClient(
  context: ServerContext,
  { bodyMaxBytes: valueMaxBytes }: { readonly bodyMaxBytes: number },
): readonly GrpcService[] {
  const session = new OwnSession(context);
  const { path: _, ...rule } = Raft.service.ServeClient;
  const implementation = {
    ServeClient: (call: ServerUnaryCall<Args, Reply>, callback: sendUnaryData<Reply>) => {
      carryOut({ context, session, valueMaxBytes }, call.request.Request).then(
        ({ data, isDone }) =>
          callback(null, {
            Data: data,
            LeaderID: context.host.view().leader ?? '',
            Success: isDone,
          }),
        callback,
      );
    },
  };
  return serviceNames.map(name => ({
    definition: { ServeClient: { ...rule, path: `/${name}/ServeClient` } } as ServiceDefinition,
    implementation,
  }));
}

type ExerciseDoor = {
  readonly context: ServerContext;
  readonly session: OwnSession;
  readonly valueMaxBytes: number;
};

function carryOut(
  { context, session, valueMaxBytes }: ExerciseDoor,
  line: string,
): Promise<StudentReply> {
  const [name, key, ...rest] = line.trim().split(/\s+/);
  if (key === undefined) return refused(usage);
  const { length } = utf8BytesOf(key);
  if (length > keyMaxBytes || isReserved(key))
    return refused(`a key must have 1 to ${keyMaxBytes} bytes and must not start with a NUL byte`);
  if (context.host.view().role !== 'leader') return refused('');
  if (name === 'GET' && rest.length === 0) return get(context, key);
  if (name !== 'SET' || rest.length === 0) return refused(usage);
  // The value is the rest of the line, including spaces.
  const value = line.trim().replace(/^\S+\s+\S+\s+/, '');
  return utf8BytesOf(value).length > valueMaxBytes
    ? refused(`a value must have at most ${valueMaxBytes} bytes`)
    : set(context, session, key, value);
}

const refused = (data: string): Promise<StudentReply> => Promise.resolve({ data, isDone: false });

async function get({ queries }: ServerContext, key: string): Promise<StudentReply> {
  const start = utf8BytesOf(key);
  const range = keyRange({ start, end: endOfKey(start), limit: 1 });
  const demand = { consistency: 'lease', maxStalenessMs: 0, minIndex: 0 } as const;
  const found = await queries.ask('keys.range', range, demand);
  if (found.answer === undefined) return { data: found.refused.detail, isDone: false };
  const value = found.answer.items[0]?.value;
  return { data: value === undefined ? '' : bytesOf(value).toString(), isDone: true };
}

async function set(
  context: ServerContext,
  session: OwnSession,
  key: string,
  value: string,
): Promise<StudentReply> {
  const refusal = refusedByDisk(context) ?? refusedByUpgrade(context);
  if (refusal !== undefined) return { data: refusal.detail ?? '', isDone: false };
  const put = {
    op: 'keys.put',
    key: utf8BytesOf(key),
    value: utf8BytesOf(value),
    type: 'text/plain',
    ttlMs: undefined,
    lease: undefined,
    wantsPrevious: false,
  } as const;
  const result = await session.transact(only(put));
  if (result?.type === 'done') return { data: '', isDone: true };
  const reason =
    result?.type === 'aborted' ? result.reason : 'the write may or may not have been committed';
  return { data: parseQuotaError(reason)?.message ?? reason, isDone: false };
}
