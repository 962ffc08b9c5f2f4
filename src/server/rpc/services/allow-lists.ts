import { decodeUtf8, truncateUtf8 } from '../../../common/codec/byte-string.ts';
import { workloadsSchema } from '../../../config/workloads-settings.ts';
import type { States } from '../../../machines/contract/draft.ts';
import { getState } from '../../../machines/contract/draft.ts';
import type { TransactCommand } from '../../../machines/runtime/command.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import { type Plan, type ServicesState, servicesSlot } from '../../../machines/services/state.ts';
import type { Unit } from '../../../machines/services/unit.ts';
import {
  type AllowList,
  describeRefusals,
  listRefusals,
} from '../../../orchestrator/spec/requirements.ts';
import { unitSpecSchema } from '../../../orchestrator/spec/unit-spec.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import type { Violation } from '../../validation/fields.ts';
import { createRefusal } from '../rejections.ts';

const violationMaxBytes = 2000;

/** Refuses the transactions that start what no server allows. The client resends the others. */
export function refuseDisallowed(
  states: States,
  commands: readonly TransactCommand[],
): Refused | undefined {
  const transactions: number[] = [];
  const violations: string[] = [];
  let index = 0;
  for (const { items } of commands) {
    for (const { transaction } of items) {
      const violation =
        checkBranch(states, transaction.success) ?? checkBranch(states, transaction.failure);
      if (violation !== undefined) {
        transactions.push(index);
        violations.push(violation);
      }
      index += 1;
    }
  }
  const [detail] = violations;
  if (detail === undefined) return undefined;
  return { ...createRefusal('REFUSAL_INVALID', detail), transactions, violations };
}

function checkBranch(states: States, operations: readonly Operation[]): Violation {
  let violation: Violation;
  for (const operation of operations) {
    const units = listStartedUnits(getState(states, servicesSlot), operation);
    if (units !== undefined) violation ??= findDisallowed(states, units);
  }
  return violation;
}

/** Lists the units of which an operation starts instances, usually after stopping healthy ones. */
function listStartedUnits(
  { deployments, instances }: ServicesState,
  operation: Operation,
): readonly Unit[] | undefined {
  switch (operation.op) {
    case 'services.deploy':
      return operation.units;
    case 'services.rollBack':
      return selectUnits(deployments.get(operation.name)?.before, undefined);
    case 'services.restart':
    case 'services.updateImages':
      return selectUnits(deployments.get(operation.name)?.plan, operation.service);
    case 'services.scale':
      return selectUnits(deployments.get(operation.name)?.plan, operation.service)?.filter(
        ({ replicas }) => replicas < operation.replicas,
      );
    case 'services.move':
    case 'services.moveEmpty': {
      const instance = instances.get(operation.instance);
      return instance && selectUnits(deployments.get(instance.deployment)?.plan, instance.unit);
    }
    default:
      return undefined;
  }
}

const selectUnits = (plan: Plan | undefined, service: string | undefined): Unit[] | undefined =>
  plan?.units
    .map(({ unit }) => unit)
    .filter(({ services }) => service === undefined || services.includes(service));

/**
 * Describes the units that no server's allow list admits. Servers may have different lists, so one
 * that admits a unit is enough, and nothing is refused while a list is unknown.
 */
export function findDisallowed(states: States, units: readonly Unit[]): Violation {
  const allowLists = listAllowLists(getState(states, servicesSlot));
  const refusals = units.flatMap(({ driver, content, publishes }) => {
    const spec = unitSpecSchema.safeParse(tryParseJson(decodeUtf8(content))).data;
    if (spec === undefined) return [];
    const refusalsByNode = allowLists.map(allow =>
      allow === undefined ? [] : listRefusals({ driver, spec, publishes }, allow),
    );
    return refusalsByNode.sort((a, b) => a.length - b.length)[0] ?? [];
  });
  if (refusals.length === 0) return undefined;
  return truncateUtf8(describeRefusals(refusals, 'the servers'), violationMaxBytes);
}

/** Returns the list of each node that has an agent, or undefined for a list that is unknown. */
const listAllowLists = ({ nodes, allowLists }: ServicesState): (AllowList | undefined)[] =>
  nodes.values().flatMap(({ name, standing }) => {
    if (standing === undefined) return [];
    const text = allowLists.get(name)?.allow;
    const allow = text === undefined ? undefined : tryParseJson(decodeUtf8(text));
    return [allow === undefined ? undefined : workloadsSchema.safeParse({ allow }).data?.allow];
  });

function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
