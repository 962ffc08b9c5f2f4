import { createHash } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { scheduler } from '../../common/scheduling/scheduler.ts';
import { createRowCounter, type Steps } from '../../common/steps.ts';
import { getEtcdState, getKeysState } from '../../machines/etcd/state.ts';
import { rootBranch } from '../../machines/etcd/steps.ts';
import { firstUserKey } from '../../machines/kv/reserved.ts';
import { type KeyEntry, scanKeys } from '../../machines/kv/select.ts';
import { bytesToRows } from '../../machines/runtime/quota/write-cost.ts';
import { type Call, throwIfEnded } from '../core/call.ts';
import { requestTimeoutMs } from '../core/leader-link.ts';
import type { EtcdMember } from '../core/member.ts';
import { waitForReadTurn } from '../core/read-turn.ts';
import { EtcdError, etcdError } from '../wire/errors.ts';
import { type Int64, readId, toNumber } from '../wire/messages.ts';

/**
 * The etcd release whose behaviour we match. Kubernetes relies on progress requests only from
 * 3.5.13 on, kubeadm 1.34 refuses a release before 3.5.24, and Patroni parses each part as an
 * integer.
 */
export const etcdVersions = { etcdserver: '3.5.30', etcdcluster: '3.5.0' };
const activateAlarmAction = 1;
const transferPollMs = 10;

export async function listMembers(
  member: EtcdMember,
  { linearizable }: { readonly linearizable: boolean },
): Promise<object> {
  if (linearizable) await member.linearize();
  const { host, access } = member.context;
  const { endpoints } = getEtcdState(member.states);
  const scheme = access.isEnabled ? 'https' : 'http';
  const members = (host.view().config?.members ?? []).map(({ id, address, isVoter }) => {
    const endpoint = endpoints.get(id);
    return {
      ID: member.idOf(id),
      name: id,
      peerURLs: [`${scheme}://${address}`],
      clientURLs: endpoint === undefined ? [] : [`${scheme}://${endpoint.address}`],
      isLearner: !isVoter,
    };
  });
  return { header: member.header(), members };
}

export function status(member: EtcdMember): object {
  const { host, nodeId } = member.context;
  const { leader, term, commit, appliedIndex, config } = host.view();
  const { liveBytes, history } = getKeysState(member.states);
  return {
    header: member.header(),
    version: etcdVersions.etcdserver,
    dbSize: liveBytes + history.bytes,
    dbSizeInUse: liveBytes + history.bytes,
    leader: leader === undefined ? 0 : member.idOf(leader),
    raftIndex: commit.index,
    raftTerm: term,
    raftAppliedIndex: appliedIndex,
    errors: leader === undefined ? [etcdError('noLeader').message] : [],
    isLearner: config?.members.find(({ id }) => id === nodeId)?.isVoter === false,
  };
}

/** Lists no alarms: writes resume by themselves when memory or disk space is freed. */
export function alarm(member: EtcdMember, { action }: { readonly action: number }): object {
  if (action !== activateAlarmAction) return { header: member.header() };
  const message = 'alarms cannot be raised; "gossip-raft status" shows the health of the cluster';
  throw new EtcdError('unimplemented', message);
}

/** Hashes the keys as of one revision. Unlike in etcd, the hash does not cover their history. */
export async function hashKeys(
  member: EtcdMember,
  request: { readonly revision?: Int64 },
  { caller, memory }: Call,
): Promise<object> {
  await member.linearize();
  await waitForReadTurn(member, caller, getKeysState(member.states).keys.size);
  const revision = Math.max(0, request.revision === undefined ? 0 : toNumber(request.revision));
  const bounds = { start: firstUserKey, end: firstUserKey };
  // Throws if the revision is compacted or in the future.
  member.read([{ kind: 'range', branch: rootBranch, ...bounds, revision, isSorted: false }]);
  const header = member.header();
  const { compacted = -1 } = getEtcdState(member.states);
  const allKeys = { start: firstUserKey, end: undefined };
  const entries = scanKeys(getKeysState(member.states), allKeys, revision || undefined);
  const hash = await scheduler.run('etcd hash', hashEntries(entries, memory));
  return { header, hash, compact_revision: compacted };
}

function* hashEntries(entries: Iterable<KeyEntry>, memory: Call['memory']): Steps<number> {
  const hash = createHash('sha256');
  const isStepOver = createRowCounter();
  for (const [key, { value, version, createRevision, modRevision, lease }] of entries) {
    throwIfEnded(memory);
    const sizes = `${key.length} ${value.length}`;
    hash.update(`${sizes} ${version} ${createRevision} ${modRevision} ${lease} ${key}`, 'latin1');
    hash.update(value, 'latin1');
    if (isStepOver(1 + bytesToRows(value.length))) yield;
  }
  return hash.digest().readUInt32BE();
}

export async function moveLeader(
  member: EtcdMember,
  { targetID }: { readonly targetID: Int64 },
): Promise<object> {
  const { host, requests, nodeId } = member.context;
  const { role, config } = host.view();
  if (role !== 'leader') throw etcdError('notLeader');
  const target = config?.members.find(
    ({ id, isVoter }) => isVoter && readId(member.idOf(id)) === readId(targetID),
  )?.id;
  if (target === undefined) throw etcdError('badTransferee');
  if (target === nodeId) return { header: member.header() };
  await new Promise<void>((resolve, reject) => {
    requests.transferLeadership(target, result => {
      if (result.type !== 'refused') resolve();
      else reject(etcdError('timedOut', 'problem' in result ? result.problem : result.reason));
    });
  });
  const deadlineMs = performance.now() + requestTimeoutMs;
  while (host.view().leader !== target) {
    if (performance.now() > deadlineMs) throw etcdError('timedOut', `${target} was not elected`);
    await wait(transferPollMs);
  }
  return { header: member.header() };
}
