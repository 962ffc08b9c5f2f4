import { PersistentMap } from '../../common/collections/persistent-map.ts';
import type { Slot, States } from '../contract/draft.ts';
import { getState } from '../contract/draft.ts';
import { type KeysState, keysSlot, oldestRevision } from '../kv/state.ts';

/** The `host:port` at which a member serves the etcd API. */
export type EtcdEndpoint = { readonly member: string; readonly address: string };

/** The state that only the etcd API needs. Keys and leases are in their own state machines. */
export type EtcdState = {
  /** The revision of the last `etcd.compact`. */
  readonly compacted: number | undefined;
  readonly endpoints: PersistentMap<EtcdEndpoint>;
  /** The base of generated lease IDs. Undefined until the first is generated at feature level 12. */
  readonly leaseBase: number | undefined;
};

export const etcdSlot: Slot<EtcdState, 'etcd'> = {
  name: 'etcd',
  create: () => ({ compacted: undefined, endpoints: PersistentMap.empty(), leaseBase: undefined }),
};

export const getEtcdState = (states: States): EtcdState => getState(states, etcdSlot);
export const getKeysState = (states: States): KeysState => getState(states, keysSlot);

/** The oldest revision that an etcd client can read. */
export const oldestReadableRevision = (states: States): number =>
  Math.max(getEtcdState(states).compacted ?? 0, oldestRevision(getKeysState(states)));
