import { decodeUtf8 } from '../../../common/codec/byte-string.ts';
import type { MaybeSteps } from '../../../common/steps.ts';
import type { QueryFields } from '../../../machines/runtime/registry.ts';
import { addressesMax } from '../../../machines/services/instance.ts';
import type { Unit } from '../../../machines/services/unit.ts';
import { composeNameSchema } from '../../../orchestrator/spec/field-rules.ts';
import { type ServiceSpec, unitSpecSchema } from '../../../orchestrator/spec/unit-spec.ts';
import {
  invalidValue,
  type Validators,
  type Violation,
  validateEach,
  validateEachInSteps,
  validateJson,
} from '../fields.ts';
import { validateRuntime } from './service.ts';

export const serviceValidators: Validators = {
  'services.deploy': deployment => validateDeployment(deployment),
};

/**
 * Checks that a deployment is well formed, so that every node's agent can parse it. Allowed
 * commands, images, mounts and addresses depend on each server's configuration, so
 * `findDisallowed` and each agent check them.
 */
export const validateDeployment = ({
  name,
  units,
}: QueryFields<'services.plan'>): MaybeSteps<Violation> =>
  validateNames('name', [name]) ?? validateEachInSteps('units', units, validateUnit);

const validateUnit = (unit: Unit): Violation =>
  validateNames('name', [unit.name]) ??
  validateNames('services[]', unit.services) ??
  validateEach('publishes', unit.publishes, ({ service }) =>
    validateReference('service', service, unit),
  ) ??
  validateJson('content', unit.content) ??
  validateContent(unit);

function validateContent(unit: Unit): Violation {
  const parseResult = unitSpecSchema.safeParse(JSON.parse(decodeUtf8(unit.content)));
  if (!parseResult.success) {
    const [issue] = parseResult.error.issues;
    return `${['content', ...(issue?.path ?? [])].join('.')} is invalid: ${issue?.message}`;
  }
  const { services, volumes, networks } = parseResult.data;
  const names = services.map(({ name }) => name);
  if (new Set(names).size !== names.length || names.length !== unit.services.length) {
    return `content.services must define each of ${JSON.stringify(unit.services)} once`;
  }
  // An agent reports one address per port, and could not encode a longer report.
  const portCount = services.reduce(
    (sum, { ports, udpPorts = [] }) => sum + ports.length + udpPorts.length,
    0,
  );
  if (portCount > addressesMax) {
    return `content has ${portCount} ports, expected at most ${addressesMax}`;
  }
  return (
    validateNames('content.volumes[]', volumes) ??
    validateNames('content.networks[]', networks) ??
    validateEach('content.services', services, service => validateService(service, unit)) ??
    validateEach('content.services', services, service => validateRuntime(service, unit.driver)) ??
    validateStartOrder(services)
  );
}

const validateService = ({ name, after, mounts }: ServiceSpec, unit: Unit): Violation =>
  validateReference('name', name, unit) ??
  validateEach('after', after, ({ service }) => validateReference('service', service, unit)) ??
  validateEach('mounts', mounts, ({ kind, source }) =>
    kind === 'volume' ? validateNames('source', [source]) : undefined,
  );

function validateStartOrder(services: readonly ServiceSpec[]): Violation {
  let pendingServices = services;
  while (pendingServices.length > 0) {
    const names = new Set(pendingServices.map(({ name }) => name));
    pendingServices = pendingServices.filter(({ after }) =>
      after.some(({ service }) => names.has(service)),
    );
    if (pendingServices.length === names.size) {
      return `content.services has a dependency cycle among ${[...names].join(', ')}`;
    }
  }
  return undefined;
}

function validateReference(field: string, name: string, { services }: Unit): Violation {
  if (services.includes(name)) return undefined;
  return invalidValue(field, name, 'expected a service of this unit');
}

/**
 * Validates the names in a deployment, which are restricted because they become file, container and
 * host names.
 */
function validateNames(field: string, names: readonly string[]): Violation {
  for (const name of names) {
    const ruleMessage = composeNameSchema.safeParse(name).error?.issues[0]?.message;
    if (ruleMessage !== undefined) return invalidValue(field, name, ruleMessage);
  }
  return undefined;
}
