import type { States } from '../../machines/contract/draft.ts';
import { type Instance, mayRun } from '../../machines/services/instance.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';

/** Checks the invariants of the services state. Returns the first violation, or undefined. */
export function wrongPlaces(states: States): string | undefined {
  const state = states[servicesSlot.name] as ServicesState;
  const instances = Array.from(state.instances.entries(), ([, one]) => one);
  const dueMs = instances.flatMap(({ dueAtMs }) => (dueAtMs > 0 ? [dueAtMs] : []));
  if (state.nextDueMs !== (dueMs.length > 0 ? Math.min(...dueMs) : undefined)) {
    return `nextDueMs (${state.nextDueMs}) is not the earliest instance deadline`;
  }
  const places = new Map<string, Instance[]>();
  for (const one of instances) {
    const wrong = wrongOf(one, state);
    if (wrong !== undefined) return `${one.id} ${wrong}`;
    const place = `${one.deployment}/${one.unit}/${one.replica}`;
    places.set(place, [...(places.get(place) ?? []), one]);
  }
  return [...places.values()].map(wrongPair).find(wrong => wrong !== undefined);
}

function wrongOf(one: Instance, { instances, nodes }: ServicesState): string | undefined {
  const { node = '', replaces } = one;
  if (replaces !== undefined && !instances.has(replaces))
    return 'replaces an instance that does not exist';
  if (!mayRun(one)) return undefined;
  if (one.epoch === 0) return 'runs without an epoch';
  return nodes.get(node)?.isLost === false ? undefined : `runs on ${node}, which is lost`;
}

/** Checks that a service replica has one instance, or two if one is replacing the other. */
function wrongPair(all: readonly Instance[]): string | undefined {
  const [one, other, ...more] = all;
  if (one === undefined || other === undefined) return undefined;
  const isPair = one.replaces === other.id || other.replaces === one.id;
  const isRight = isPair && more.length === 0;
  return isRight
    ? undefined
    : `instances ${all.map(({ id }) => id).join(' and ')} of one replica overlap`;
}
