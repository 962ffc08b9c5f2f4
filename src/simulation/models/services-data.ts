import { utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Instance } from '../../machines/services/instance.ts';
import { nameFor } from '../../machines/services/instance-names.ts';
import type { ServiceNode } from '../../machines/services/node.ts';
import { emptyTally, judge, type NodeScore, unitKey } from '../../machines/services/placement.ts';
import type { Balance, Deployment, Policy } from '../../machines/services/state.ts';
import type { Unit } from '../../machines/services/unit.ts';
import type { ModelDraft } from './model-draft.ts';

export type ServicesData = {
  readonly deployments: ReadonlyMap<string, Deployment>;
  readonly instances: ReadonlyMap<string, Instance>;
  readonly nodes: ReadonlyMap<string, ServiceNode>;
  readonly policy: Policy;
  readonly balance: Balance;
};

export type WantedUnit = { readonly of: string; readonly unit: Unit; readonly version: number };

const away: readonly Instance['state'][] = ['draining', 'stopping'];
const nowhere: readonly Instance['state'][] = ['pending', 'failed', 'stopped'];
export const isGoing = ({ state }: Instance): boolean => away.includes(state);
export const isNowhere = ({ state }: Instance): boolean => nowhere.includes(state);

/** Builds the message that explains why no node can run the unit. */
export const againstAll = (scores: readonly NodeScore[]): Instance['message'] => {
  const all = scores.map(({ node, why }) => `${node}: ${why}`);
  return utf8BytesOf(all.join('; ') || 'no server runs services');
};

/** A mutable copy of the services state. `commit` writes it back to the draft. */
export class ServicesNow {
  readonly deployments: Map<string, Deployment>;
  readonly nodes: Map<string, ServiceNode>;
  policy: Policy;
  balance: Balance;
  readonly draft: ModelDraft;
  readonly #instances: Map<string, Instance>;

  constructor(draft: ModelDraft) {
    const { deployments, instances, nodes, policy, balance } = draft.get<ServicesData>('services');
    this.draft = draft;
    this.deployments = new Map(deployments);
    this.#instances = new Map(instances);
    this.nodes = new Map(nodes);
    this.policy = policy;
    this.balance = balance;
  }

  keep(): void {
    const { deployments, nodes, policy, balance } = this;
    this.draft.change<ServicesData>('services', {
      ...{ deployments, nodes, policy, balance },
      instances: this.#instances,
    });
  }

  /** Resets the failure backoff of the matching instances after the desired state changes. */
  pardon(isMeant: (one: Instance) => boolean): void {
    for (const one of this.instances) {
      if (!isMeant(one)) continue;
      const message = utf8BytesOf('');
      if (one.state === 'healthy') this.put({ ...one, dueAtMs: 0, failures: 0, message });
      if (one.state === 'unhealthy') this.put({ ...one, failures: 0 });
    }
  }

  /** All instances, sorted by ID. */
  get instances(): readonly Instance[] {
    return [...this.#instances.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  }

  get(id: string | undefined): Instance | undefined {
    return this.#instances.get(id ?? '');
  }

  put(one: Instance): void {
    const isOther = this.get(one.id)?.state !== one.state;
    const changedAtMs = isOther ? this.draft.at.wallMs : one.changedAtMs;
    this.#instances.set(one.id, { ...one, changedAtMs });
  }

  drop({ id }: Instance): void {
    this.#instances.delete(id);
    for (const other of this.instances) {
      if (other.replaces === id) this.put({ ...other, replaces: undefined });
    }
  }

  wantedFor({ deployment, unit: name }: Instance): WantedUnit | undefined {
    const units = this.deployments.get(deployment)?.plan.units ?? [];
    const found = units.find(({ unit }) => unit.name === name);
    return found && { of: deployment, ...found };
  }

  newFor({ of, unit, version }: WantedUnit, replica: number): Instance {
    const id = nameFor(this.draft.nextToken(), name => this.#instances.has(name));
    return {
      ...{ id, deployment: of, unit: unit.name, replica, version, needs: unit.needs },
      services: unit.services,
      ...{ state: 'pending', node: undefined, epoch: 0, prefers: undefined, dueAtMs: 0 },
      ...{ replaces: undefined, comesFrom: undefined, failures: 0, starts: 0, addresses: [] },
      message: utf8BytesOf(''),
      changedAtMs: this.draft.at.wallMs,
    };
  }

  /** Scores the candidate nodes for a unit and returns all scores and the best node. */
  choose(
    { of, unit }: WantedUnit,
    replica: number,
    isMeant: (node: string) => boolean,
    without?: Instance,
  ) {
    const nodes = [...this.nodes.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    const tallyOf = (name: string) => {
      const counts = emptyTally();
      const shown = this.nodes.get(name)?.standing?.shownEpoch ?? 0;
      for (const one of this.instances) {
        if (one.node !== name || isNowhere(one) || one.id === without?.id) continue;
        counts.cpuMille += one.needs.cpuMille;
        counts.memoryMib += one.needs.memoryMib;
        if (isGoing(one)) continue;
        if (one.epoch > shown) counts.recent += 1;
        counts.units.set(unitKey(one), (counts.units.get(unitKey(one)) ?? 0) + 1);
      }
      return counts;
    };
    return judge(nodes, tallyOf, { deployment: of, unit, replica, isMeant }, this.policy.weights);
  }

  /** Returns whether the instance's unit was removed or now has a different set of services. */
  isOther(one: Instance): boolean {
    const now = this.wantedFor(one)?.unit.services ?? [];
    return (
      new Set([...now, ...one.services]).size !== now.length || now.length !== one.services.length
    );
  }

  /** Returns an outdated instance that still runs one of the unit's services. */
  holder({ of, unit }: WantedUnit): Instance | undefined {
    return this.instances
      .filter(one => one.deployment === of && !isNowhere(one) && this.isOther(one))
      .find(one => one.services.some(service => unit.services.includes(service)));
  }

  /** Places an instance, trying each node filter in order. It stays pending if no node fits. */
  place(
    wanted: WantedUnit,
    one: Instance,
    ...kinds: readonly ((node: string) => boolean)[]
  ): Instance {
    let found = this.choose(wanted, one.replica, kinds[0] ?? (() => true));
    for (const kind of kinds.slice(1)) {
      if (found.best === undefined) found = this.choose(wanted, one.replica, kind);
    }
    const holder = this.holder(wanted);
    if (holder !== undefined) found = { scores: [], best: undefined };
    const { version, unit } = wanted;
    const placed = {
      ...{ ...one, version, needs: unit.needs, addresses: [], node: found.best },
      services: unit.services,
      comesFrom: undefined,
    };
    if (found.best === undefined) {
      const message =
        holder === undefined
          ? againstAll(found.scores)
          : utf8BytesOf('what ran its services before has to end first');
      const isBound = unit.order === 'stopFirst' && one.prefers === undefined;
      const prefers = isBound ? holder?.node : one.prefers;
      this.put({ ...placed, state: 'pending', dueAtMs: 0, message, prefers });
    } else {
      const epoch = this.draft.nextToken();
      const dueAtMs = this.draft.at.nowMs + unit.startMaxMs;
      const message = one.state === 'pending' ? utf8BytesOf('') : one.message;
      const starts = one.starts + 1;
      this.put({ ...placed, state: 'starting', epoch, dueAtMs, starts, message });
    }
    return placed;
  }
}
