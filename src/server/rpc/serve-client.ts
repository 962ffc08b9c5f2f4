import type { ServerUnaryCall, ServiceDefinition, sendUnaryData } from '@grpc/grpc-js';
import { encodeUtf8, endOfKey, toBuffer } from '../../common/codec/byte-string.ts';
import { parseQuotaError } from '../../common/errors/quota-error.ts';
import { sharedMinBytes } from '../../common/memory/buffer-holder.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import { checkDiskSpace } from '../../host/core/admission.ts';
import { InternalSession } from '../../host/core/internal-session.ts';
import { parseDenial } from '../../machines/auth/principal.ts';
import { keyMaxBytes } from '../../machines/kv/item.ts';
import { keyRange } from '../../machines/kv/key-range.ts';
import { isReservedKey } from '../../machines/kv/reserved.ts';
import { authorizeTransaction } from '../../machines/runtime/access/authorize.ts';
import { singleOperation } from '../../machines/runtime/transaction.ts';
import type { Refused } from '../../transport/generated/gossipraft/Refused.ts';
import type { ServeClientArgs__Output as Args } from '../../transport/generated/raft/ServeClientArgs.ts';
import type { ServeClientReply as Reply } from '../../transport/generated/raft/ServeClientReply.ts';
import type { GrpcService } from '../../transport/grpc/grpc-server.ts';
import { Raft } from '../../transport/grpc/proto-definitions.ts';
import { writeAccessStatus } from '../../transport/wire/access.ts';
import { type AccessRule, denialToRefusal } from '../access/access-control.ts';
import { RpcCaller } from '../access/rpc-caller.ts';
import type { ServerContext } from '../core/server-context.ts';
import { CallBuffers } from './call-buffers.ts';
import { runAuthorizedQuery } from './reads/read-access.ts';
import { refuseIfUpgrading } from './rejections.ts';

type CommandResult = { readonly data: string; readonly isDone: boolean };

/** Existing clients use different package and service names for the same messages. */
const serviceNames = ['raft.Raft', 'Raft', 'raft.RaftService', 'RaftService'];
const usageMessage = 'expected "SET key value" or "GET key"';
const memoryWaitMs = 5000;

/**
 * Handles ServeClient, the plain-text compatibility RPC (`SET key value`, `GET key`). Only the
 * leader executes requests; other servers reply with the leader's ID.
 */
export function serveClient(
  context: ServerContext,
  { bodyMaxBytes: valueMaxBytes }: { readonly bodyMaxBytes: number },
): readonly GrpcService[] {
  const session = new InternalSession(context, (command, principals) =>
    context.access.attribute(command, { kind: 'server', name: context.nodeId }, principals),
  );
  const { path: _, ...method } = Raft.service.ServeClient;
  const implementation = {
    ServeClient: (call: ServerUnaryCall<Args, Reply>, callback: sendUnaryData<Reply>) => {
      const caller = new RpcCaller(call);
      const buffers = new CallBuffers(call, 'ServeClient');
      executeLine({ context, session, caller, buffers, valueMaxBytes }, call.request.Request)
        .then(
          ({ data, isDone }) =>
            callback(null, {
              Data: data,
              LeaderID: context.host.view().leader ?? '',
              Success: isDone,
            }),
          callback,
        )
        .finally(() => buffers.releaseAll());
    },
  };
  return serviceNames.map(name => ({
    definition: { ServeClient: { ...method, path: `/${name}/ServeClient` } } as ServiceDefinition,
    implementation,
  }));
}

type CommandContext = {
  readonly context: ServerContext;
  readonly session: InternalSession;
  readonly caller: RpcCaller;
  readonly buffers: CallBuffers;
  readonly valueMaxBytes: number;
};

function executeLine(
  { context, session, caller, buffers, valueMaxBytes }: CommandContext,
  line: string,
): Promise<CommandResult> {
  const [name, key, ...valueWords] = line.trim().split(/\s+/);
  if (key === undefined) return failWith(usageMessage);
  const { length } = encodeUtf8(key);
  if (length > keyMaxBytes || isReservedKey(key))
    return failWith(`a key must have 1 to ${keyMaxBytes} bytes and must not start with a NUL byte`);
  if (context.host.view().role !== 'leader') return failWith('');
  if (name === 'GET' && valueWords.length === 0)
    return executeGet({ context, caller, buffers }, key);
  if (name !== 'SET' || valueWords.length === 0) return failWith(usageMessage);
  // The value is the rest of the line, including spaces.
  const value = line.trim().replace(/^\S+\s+\S+\s+/, '');
  return encodeUtf8(value).length > valueMaxBytes
    ? failWith(`a value must have at most ${valueMaxBytes} bytes`)
    : executeSet({ context, session, caller }, key, value);
}

const failWith = (data: string): Promise<CommandResult> => Promise.resolve({ data, isDone: false });

const toAccessError = (refusal: Refused): Error =>
  Object.assign(new Error(refusal.detail), writeAccessStatus(refusal));

async function executeGet(
  { context, caller, buffers }: Pick<CommandContext, 'context' | 'caller' | 'buffers'>,
  key: string,
): Promise<CommandResult> {
  const start = encodeUtf8(key);
  const range = keyRange({ start, end: endOfKey(start), limit: 1 });
  const options = { consistency: 'lease', maxStalenessMs: 0, minIndex: 0 } as const;
  const result = await runAuthorizedQuery(context, caller, {
    name: 'keys.range',
    fields: range,
    options,
  });
  if ('denial' in result) throw toAccessError(result.denial);
  if (result.answer === undefined) return { data: result.refused.detail, isDone: false };
  const value = result.answer.items[0]?.value;
  const [holder, bytes] = [buffers.open('result'), value?.length ?? 0];
  if (!holder.tryAdd(bytes) && !(await holder.waitFor(bytes, memoryWaitMs)))
    return failWith('the memory for responses is used up; retry later');
  if (bytes >= sharedMinBytes) await scheduler.admit(bytes);
  if (holder.isClosed) return failWith('the call has ended');
  return { data: value === undefined ? '' : toBuffer(value).toString(), isDone: true };
}

async function executeSet(
  { context, session, caller }: Pick<CommandContext, 'context' | 'session' | 'caller'>,
  key: string,
  value: string,
): Promise<CommandResult> {
  const putOperation = {
    op: 'keys.put',
    key: encodeUtf8(key),
    value: encodeUtf8(value),
    type: 'text/plain',
    ttlMs: undefined,
    lease: undefined,
    wantsPrevious: false,
  } as const;
  const { access } = context;
  const transaction = singleOperation(putOperation);
  const refusal =
    checkDiskSpace(context, [{ items: [{ transaction }] }], putOperation.value.length) ??
    refuseIfUpgrading(context);
  if (refusal !== undefined) return { data: refusal.detail ?? '', isDone: false };
  const rule: AccessRule = {
    authorize: (authContext, principal) =>
      authorizeTransaction(authContext, principal, transaction),
  };
  const denial = await new Promise<Refused | undefined>(done => access.admit(caller, rule, done));
  if (denial !== undefined) throw toAccessError(denial);
  const result = await session.transact(transaction, access.identify(caller));
  if (result?.type === 'done') return { data: '', isDone: true };
  const reason =
    result?.type === 'aborted' ? result.reason : 'the write may or may not have been committed';
  const applyTimeDenial = parseDenial(reason);
  if (applyTimeDenial !== undefined) throw toAccessError(denialToRefusal(applyTimeDenial));
  return { data: parseQuotaError(reason)?.message ?? reason, isDone: false };
}
