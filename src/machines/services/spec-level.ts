import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { query, unitCost } from '../contract/machine.ts';
import { needs } from '../contract/permission.ts';
import { smallDriverConfigMaxBytes, type Unit } from './unit.ts';
import { hasPolicies } from './updates/policy.ts';

/* An agent below feature level 7 fails to start a unit whose specification has any other key. */

const oldUnitKeys: readonly string[] = ['services', 'volumes', 'networks'];
const oldServiceKeys: readonly string[] = [
  ...['name', 'image', 'entrypoint', 'command', 'environment', 'ports', 'after', 'health'],
  ...['stopGraceMs', 'stopSignal', 'user', 'workingFolder', 'isReadOnly', 'hasInit'],
  ...['memoryFolders', 'mounts', 'networks', 'files', 'labels', 'cpuMille', 'memoryMib'],
];
const oldMountKeys: readonly string[] = ['kind', 'source', 'target', 'isReadOnly'];

type Json = Readonly<Record<string, unknown>>;

const listObjects = (value: unknown): readonly Json[] =>
  Array.isArray(value) ? value.filter(item => typeof item === 'object' && item !== null) : [];

const hasOtherKey = (objects: readonly Json[], keys: readonly string[]): boolean =>
  objects.some(object => Object.keys(object).some(key => !keys.includes(key)));

function parseContent({ content }: Unit): unknown {
  try {
    return JSON.parse(decodeUtf8(content));
  } catch {
    return undefined;
  }
}

/** Returns the feature level that all agents need in order to read the units' specifications. */
export function getSpecLevel(units: readonly Unit[]): number {
  if (units.some(hasPolicies)) return featureLevels.updatePolicies;
  const specs = listObjects(units.map(parseContent)).filter(spec => 'services' in spec);
  const services = specs.flatMap(spec => listObjects(spec['services']));
  const mounts = services.flatMap(service => listObjects(service['mounts']));
  const files = services.flatMap(service => listObjects(service['inlineFiles']));
  if (files.some(file => listObjects(file['entries']).some(entry => 'overwriteId' in entry)))
    return featureLevels.updatePolicies;
  const isNew =
    units.some(({ content }) => content.length > smallDriverConfigMaxBytes) ||
    hasOtherKey(specs, oldUnitKeys) ||
    hasOtherKey(services, oldServiceKeys) ||
    hasOtherKey(mounts, oldMountKeys) ||
    mounts.some(mount => mount['kind'] === 'external');
  return isNew ? featureLevels.volumes : 0;
}

/** Always succeeds. Clients of release 0.10.0 require that before they deploy. */
export const specLevelQuery = query({
  input: {},
  output: {},
  permission: needs.deployServices,
  cost: unitCost,
  execute: () => ({}),
});
