import { flag, list } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { createRowCounter, type Steps } from '../../../common/steps.ts';
import { Aborted } from '../../contract/draft.ts';
import { type QueryContext, QueryRefused, stepwiseQuery } from '../../contract/machine.ts';
import { needs } from '../../contract/permission.ts';
import { applyFile, deploymentSpecFields } from '../deploy.ts';
import { Fleet } from '../fleet.ts';
import { type Instance, type InstanceState, instanceCodec, isTerminating } from '../instance.ts';
import { markHealthy } from '../lifecycle.ts';
import { decisionCodec, type ServicesState } from '../state.ts';
import { estimatePlacement } from '../update.ts';
import { replicaKey } from './placement.ts';
import { reconcile } from './reconcile.ts';

/**
 * Work limit of a dry run: the number of instances examined, summed over all simulated steps.
 */
const instanceVisitsMax = 20_000;

/** Simulates a deployment without changing the state, assuming that every instance starts. */
export const dryRunQuery = stepwiseQuery({
  input: deploymentSpecFields,
  output: {
    isChanged: flag,
    decisions: list(decisionCodec),
    /** Instances that would stop without a replacement. */
    ends: list(instanceCodec),
    /** False if the simulation reached its work limit before the rollout finished. */
    isWhole: flag,
  },
  permission: needs.deployServices,
  cost: (_: ServicesState, { units }, states) =>
    estimatePlacement(
      units.reduce((sum, { replicas }) => sum + replicas, 0),
      states,
    ),
  *execute(state: ServicesState, spec, { nowMs, wallMs }: QueryContext) {
    let lastToken = Number.MAX_SAFE_INTEGER / 2;
    const nextToken = (): number => {
      lastToken += 1;
      return lastToken;
    };
    const fleet = new Fleet(
      state,
      { nowMs, wallMs, term: 0 },
      nextToken,
      featureLevels.spreadReplicas,
    );
    try {
      const isChanged = applyFile(fleet, spec, featureLevels.udpAndPrivilegedPorts);
      // No time passes in a dry run, so a monitor period would never end.
      fleet.setUpdate(spec.name, undefined);
      const instancesBefore = listInstances(fleet, spec.name);
      const isComplete = yield* simulateRollout(fleet, spec.name);
      const replicaKeys = new Set(listInstances(fleet, spec.name).map(replicaKey));
      const stoppedInstances = instancesBefore.filter(
        instance => !replicaKeys.has(replicaKey(instance)),
      );
      return { isChanged, decisions: fleet.decisions, ends: stoppedInstances, isWhole: isComplete };
    } catch (error) {
      if (error instanceof Aborted) throw new QueryRefused('tooLarge', error.reason);
      throw error;
    }
  },
});

const listInstances = (fleet: Fleet, name: string): readonly Instance[] =>
  fleet.instances().filter(({ deployment }) => deployment === name);

const startingStates: readonly InstanceState[] = ['starting', 'running'];

/** Simulates successful starts and stops. Returns whether the rollout finished within the limit. */
function* simulateRollout(fleet: Fleet, name: string): Steps<boolean> {
  const isStepOver = createRowCounter();
  for (
    let instanceVisits = 0;
    instanceVisits < instanceVisitsMax;
    instanceVisits += fleet.instances().length
  ) {
    yield* reconcile(fleet);
    const instancesInTransition = listInstances(fleet, name).filter(
      instance => isTerminating(instance) || startingStates.includes(instance.state),
    );
    if (instancesInTransition.length === 0) return true;
    for (const { id } of instancesInTransition) {
      if (isStepOver()) yield;
      const instance = fleet.instance(id);
      if (instance === undefined) continue;
      if (isTerminating(instance)) fleet.remove(instance);
      else markHealthy(fleet, instance, []);
    }
  }
  return false;
}
