import { flag, list } from '../../common/codec/codecs.ts';
import { Aborted } from '../contract/draft.ts';
import { QueryRefused, type QueryView, query } from '../contract/machine.ts';
import { deployIn, wantedFields } from './deploy.ts';
import { Fleet } from './fleet.ts';
import { type Instance, type InstanceState, instanceShape, isLeaving } from './instance.ts';
import { becomeWell } from './lifecycle.ts';
import { settle } from './reconcile.ts';
import { decisionShape, type ServicesState } from './state.ts';

/** Maximum instance visits in a dry run, because the server is blocked while it runs. */
const looksMax = 20_000;

/** Simulates a deployment without changing the state, assuming that every instance starts. */
export const plan = query({
  takes: wantedFields,
  gives: {
    isChanged: flag,
    decisions: list(decisionShape),
    /** Instances that would stop without a replacement. */
    ends: list(instanceShape),
    /** False if the simulation reached its work limit before the rollout finished. */
    isWhole: flag,
  },
  answer: (state: ServicesState, wanted, { nowMs, wallMs }: QueryView) => {
    let token = Number.MAX_SAFE_INTEGER / 2;
    const fleet = new Fleet(state, { nowMs, wallMs, term: 0 }, () => {
      token += 1;
      return token;
    });
    try {
      const isChanged = deployIn(fleet, wanted);
      const before = instancesOf(fleet, wanted.name);
      const isWhole = playOut(fleet, wanted.name);
      const places = new Set(instancesOf(fleet, wanted.name).map(placeOf));
      const ends = before.filter(one => !places.has(placeOf(one)));
      return { isChanged, decisions: fleet.decisions, ends, isWhole };
    } catch (error) {
      if (error instanceof Aborted) throw new QueryRefused('tooLarge', error.reason);
      throw error;
    }
  },
});

const instancesOf = (fleet: Fleet, name: string): readonly Instance[] =>
  fleet.instances().filter(({ deployment }) => deployment === name);

const placeOf = ({ unit, replica }: Instance): string => `${unit}/${replica}`;

const starting: readonly InstanceState[] = ['starting', 'running'];

/** Simulates successful starts and stops. Returns whether the rollout finished within the limit. */
function playOut(fleet: Fleet, name: string): boolean {
  for (let looks = 0; looks < looksMax; looks += fleet.instances().length) {
    settle(fleet);
    const moving = instancesOf(fleet, name).filter(
      one => isLeaving(one) || starting.includes(one.state),
    );
    if (moving.length === 0) return true;
    for (const { id } of moving) {
      const one = fleet.instance(id);
      if (one === undefined) continue;
      if (isLeaving(one)) fleet.forget(one);
      else becomeWell(fleet, one, []);
    }
  }
  return false;
}
