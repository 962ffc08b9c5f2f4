import type { ActiveCondition } from '../../common/conditions/condition.ts';
import { checkNames } from '../../common/conditions/definition.ts';
import type {
  HealthCondition,
  HealthCondition__Output,
} from '../generated/gossipraft/HealthCondition.ts';

export const writeCondition = ({
  severity,
  servers,
  ...fields
}: ActiveCondition): HealthCondition => ({
  ...fields,
  servers: [...servers],
  isError: severity === 'error',
});

/** A newer server may name a check that this version lacks. */
export const readCondition = ({
  check,
  isError,
  ...fields
}: HealthCondition__Output): ActiveCondition => ({
  ...fields,
  check: checkNames.find(name => name === check) ?? 'limits',
  severity: isError ? 'error' : 'warning',
});
