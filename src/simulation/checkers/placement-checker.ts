import type { States } from '../../machines/contract/draft.ts';
import { type Instance, mayRun } from '../../machines/services/instance.ts';
import { type ServicesState, servicesSlot } from '../../machines/services/state.ts';

/** What must hold of all services behind every entry; undefined when it does. */
export function wrongPlaces(states: States): string | undefined {
  const state = states[servicesSlot.name] as ServicesState;
  const instances = Array.from(state.instances.entries(), ([, one]) => one);
  const dueMs = instances.flatMap(({ dueAtMs }) => (dueAtMs > 0 ? [dueAtMs] : []));
  if (state.nextDueMs !== (dueMs.length > 0 ? Math.min(...dueMs) : undefined)) {
    return `something is due, and not at ${state.nextDueMs}`;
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
  if (replaces !== undefined && !instances.has(replaces)) return 'replaces nobody';
  if (!mayRun(one)) return undefined;
  if (one.epoch === 0) return 'runs without an epoch';
  return nodes.get(node)?.isLost === false ? undefined : `runs on ${node}, which is lost`;
}

/** There is one instance; or two, of which one is to take the place of the other. */
function wrongPair(all: readonly Instance[]): string | undefined {
  const [one, other, ...more] = all;
  if (one === undefined || other === undefined) return undefined;
  const isPair = one.replaces === other.id || other.replaces === one.id;
  const isRight = isPair && more.length === 0;
  return isRight ? undefined : `${all.map(({ id }) => id).join(' and ')} run at once`;
}
