import { toBuffer } from '../../common/codec/byte-string.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import type { Steps } from '../../common/steps.ts';
import { needs } from '../../machines/contract/permission.ts';
import { getLeasesState, resolveLease } from '../../machines/etcd/leases.ts';
import { getKeysState } from '../../machines/etcd/state.ts';
import { countLeaseKeys, iterateLeaseKeys } from '../../machines/kv/lease-index.ts';
import { isReservedKey } from '../../machines/kv/reserved.ts';
import { getEtcdLeaseId } from '../../machines/leases/aliases.ts';
import { parseLeaseKey, ttlMaxMs } from '../../machines/leases/lease-table.ts';
import { type Call, type ResponseStream, reserve } from '../core/call.ts';
import { dataRule, type EtcdCaller } from '../core/caller.ts';
import type { EtcdMember } from '../core/member.ts';
import { waitForReadTurn } from '../core/read-turn.ts';
import { etcdError } from '../wire/errors.ts';
import { type Encoded, encode, type Int64, readId, toNumber, writeId } from '../wire/messages.ts';
import { messageType } from '../wire/schema.ts';

/** etcd raises shorter TTLs to this minimum, and refuses longer ones than the maximum. */
const ttlMinSeconds = 2;
const ttlMaxSeconds = 9_000_000_000;
/** Leases or keys per encoded chunk of a list. */
const chunkMaxItems = 1000;
/** The typical size of a listed key or lease. */
const itemBytes = 32;

const keepAliveResponse = messageType('LeaseKeepAliveResponse');
const timeToLiveResponse = messageType('LeaseTimeToLiveResponse');
const leasesResponse = messageType('LeaseLeasesResponse');

type LeaseRequest = { readonly ID: Int64 };

export async function grant(
  member: EtcdMember,
  { ID, TTL }: LeaseRequest & { readonly TTL: Int64 },
  { caller }: Call,
): Promise<object> {
  if (toNumber(TTL) > ttlMaxSeconds) throw etcdError('ttlTooLarge');
  const ttlMs = Math.min(ttlMaxMs, 1000 * Math.max(ttlMinSeconds, toNumber(TTL)));
  const { id, revision } = await member.write(caller, { op: 'etcd.grant', id: readId(ID), ttlMs });
  return { header: member.header(revision), ID: writeId(id), TTL: ttlMs / 1000 };
}

export async function revoke(
  member: EtcdMember,
  { ID }: LeaseRequest,
  { caller }: Call,
): Promise<object> {
  const { revision } = await member.write(caller, { op: 'etcd.revoke', id: readId(ID) });
  return { header: member.header(revision) };
}

/** Responds to each request in order, including those that are pending when the client ends. */
export async function keepAlive(
  member: EtcdMember,
  requests: AsyncIterable<LeaseRequest>,
  responses: ResponseStream,
  { caller }: Call,
): Promise<void> {
  for await (const { ID } of requests) {
    let ttlMs = await renew(member, caller, ID);
    if (ttlMs === 0) {
      // This member may not have applied the grant yet, and a client gives up its lease on TTL 0.
      await member.linearize();
      ttlMs = await renew(member, caller, ID);
    }
    const response = { header: member.header(), ID, TTL: Math.ceil(ttlMs / 1000) };
    responses.send([encode(keepAliveResponse, response)]);
  }
}

async function renew(member: EtcdMember, caller: EtcdCaller, id: Int64): Promise<number> {
  const lease = resolveLease(member.states, readId(id));
  if (lease === undefined) return 0;
  const query = { leases: [lease] };
  const { answer } = await member.leader.query('leases.keepAlive', query, caller.forwarded);
  return answer.leases[0]?.ttlMs ?? 0;
}

export async function timeToLive(
  member: EtcdMember,
  { ID, keys: withKeys }: LeaseRequest & { readonly keys: boolean },
  call: Call,
): Promise<Encoded> {
  const { caller } = call;
  await member.linearize();
  const header = member.header();
  const { attached } = getKeysState(member.states);
  // The leader knows no lease 0, but still checks the caller's permission.
  const lease = resolveLease(member.states, readId(ID)) ?? 0;
  const denial = withKeys ? caller.check(dataRule(() => needs.lease('read', lease))) : undefined;
  if (denial !== undefined) throw denial;
  const { found } = (await member.leader.query('leases.get', { lease }, caller.forwarded)).answer;
  if (found === undefined) return [encode(timeToLiveResponse, { header, ID, TTL: -1 })];
  const { ttlMs, remainingMs = ttlMs } = found;
  const times = { TTL: Math.floor(remainingMs / 1000), grantedTTL: Math.ceil(ttlMs / 1000) };
  const summary = encode(timeToLiveResponse, { header, ID, ...times });
  if (!withKeys) return [summary];
  const count = countLeaseKeys(attached, lease);
  await waitForReadTurn(member, caller, count);
  const steps = encodeList(iterateLeaseKeys(attached, lease), call, keys =>
    encode(timeToLiveResponse, { keys: keys.filter(key => !isReservedKey(key)).map(toBuffer) }),
  );
  return [summary, ...(await scheduler.run(count * itemBytes, steps))];
}

/** The rule of `leases.list`. */
export const listLeasesRule = dataRule(() => needs.keyPrefix('read', ''));

export async function listLeases(member: EtcdMember, _: object, call: Call): Promise<Encoded> {
  await member.linearize();
  const denial = call.caller.check(listLeasesRule);
  if (denial !== undefined) throw denial;
  const header = member.header();
  const { granted, aliases } = getLeasesState(member.states);
  await waitForReadTurn(member, call.caller, granted.size);
  const steps = encodeList(granted.entries(), call, entries => {
    const leases = entries
      .filter(([, { isPrivate }]) => !isPrivate)
      .map(([key]) => ({ ID: writeId(getEtcdLeaseId(aliases, parseLeaseKey(key))) }));
    return encode(leasesResponse, { leases });
  });
  const chunks = await scheduler.run(granted.size * itemBytes, steps);
  return [encode(leasesResponse, { header }), ...chunks];
}

function* encodeList<Item>(
  items: Iterable<Item>,
  { memory }: Call,
  encodeChunk: (items: readonly Item[]) => Uint8Array,
): Steps<Encoded> {
  memory.setStage('response');
  const chunks: Uint8Array[] = [];
  let pending: Item[] = [];
  for (const item of items) {
    if (pending.push(item) < chunkMaxItems) continue;
    const chunk = encodeChunk(pending);
    reserve(memory, chunk.length);
    chunks.push(chunk);
    pending = [];
    yield;
  }
  return [...chunks, encodeChunk(pending)];
}
