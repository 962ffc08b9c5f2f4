import { count, fields, list, optional } from '../../../common/codec/codecs.ts';
import { query, unitCost } from '../../contract/machine.ts';
import { needs } from '../../contract/permission.ts';
import type { ServicesState } from '../state.ts';
import { serviceNameCodec } from '../unit.ts';
import { countSteps, failureCodec, updateKindCodec, updateStateCodec } from './record.ts';

const unitStatusCodec = fields({
  services: list(serviceNameCodec),
  kind: updateKindCodec,
  state: updateStateCodec,
  replicas: count(),
  passed: count(),
  failed: count(),
  failure: optional(failureCodec),
});

/** Returns the updates that a deployment's last change started or found unfinished. */
export const updateQuery = query({
  input: { name: serviceNameCodec },
  output: { found: optional(fields({ startedAtMs: count(), units: list(unitStatusCodec) })) },
  permission: () => needs.any([needs.readServices(), needs.deployServices()]),
  cost: unitCost,
  execute: ({ updates, deployments }: ServicesState, { name }) => {
    const update = updates.get(name);
    if (update === undefined) return { found: undefined };
    const plannedUnits = deployments.get(name)?.plan.units ?? [];
    const units = update.units.map(entry => ({
      services: plannedUnits.find(({ unit }) => unit.name === entry.unit)?.unit.services ?? [],
      kind: entry.kind,
      state: entry.state,
      replicas: entry.steps.length,
      passed: countSteps(entry, 'passed'),
      failed: countSteps(entry, 'failed'),
      failure: entry.failure,
    }));
    return { found: { startedAtMs: update.startedAtMs, units } };
  },
});
