import { decodeUtf8, encodeUtf8, truncateUtf8 } from '../../common/codec/byte-string.ts';
import { deploymentMaxBytes, smallDriverConfigMaxBytes, type Unit } from './unit.ts';
import { type Volume, volumeNameMaxBytes, volumesPerUnitMax } from './volumes/volume.ts';

/*
 * Reads the facts that scheduling needs from a unit's JSON specification. Taking them from there
 * also covers deployments stored before feature level 7. The result decides replicated state, so
 * it must not change without a new level. Content of any other form has no traits.
 */

/** A volume or host path that a unit mounts. */
export type DeclaredVolume = Pick<Volume, 'kind' | 'name' | 'isShared' | 'isMovable'> & {
  /** A read-only mount of an unmanaged path, which holds data only if another unit writes to it. */
  readonly isReader: boolean;
};

const conditions = ['started', 'healthy', 'completed'] as const;
export type Dependency = {
  readonly service: string;
  readonly condition: (typeof conditions)[number];
};

export type UnitTraits = {
  readonly volumes: readonly DeclaredVolume[];
  /** Set for the containers of a standard Compose file. */
  readonly sharesNetworks: boolean;
  /** Dependencies on services of other units. */
  readonly dependencies: readonly Dependency[];
  /** Whether a service declares a health check. */
  readonly hasHealthCheck: boolean;
  readonly services: readonly {
    readonly name: string;
    /** For display. Empty for a process. */
    readonly image: string;
    /** Its dependencies within the unit. */
    readonly after: readonly string[];
    readonly hasData: boolean;
  }[];
};

const traitsByUnit = new WeakMap<Unit, UnitTraits>();

export function getTraits(unit: Unit): UnitTraits {
  const traits = traitsByUnit.get(unit) ?? readTraits(unit);
  traitsByUnit.set(unit, traits);
  return traits;
}

/** Returns the abort reason if the units exceed a limit on size or volumes. */
export function findLimitViolation(units: readonly Unit[]): string | undefined {
  const sizes = units.map(({ content }) => content.length);
  const hasLargeUnit = sizes.some(size => size > smallDriverConfigMaxBytes);
  if (hasLargeUnit && sizes.reduce((sum, size) => sum + size, 0) > deploymentMaxBytes)
    return 'deploymentTooLarge';
  const unit = units.find(entry => getTraits(entry).volumes.length > volumesPerUnitMax);
  return unit && `tooManyVolumes ${unit.name}`;
}

type Json = Readonly<Record<string, unknown>>;

const asObject = (value: unknown): Json =>
  typeof value === 'object' && value !== null ? (value as Json) : {};
const asList = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const asObjects = (value: unknown): readonly Json[] => asList(value).map(asObject);
/** Returns a string that a snapshot stores unchanged: bounded, and without lone surrogates. */
const asName = (value: unknown): string =>
  typeof value === 'string' ? truncateUtf8(decodeUtf8(encodeUtf8(value)), volumeNameMaxBytes) : '';

function parseContent({ content }: Unit): Json {
  try {
    return asObject(JSON.parse(decodeUtf8(content)));
  } catch {
    return {};
  }
}

function readTraits(unit: Unit): UnitTraits {
  const spec = parseContent(unit);
  const services = asObjects(spec['services']).map(service => ({
    name: asName(service['name']),
    image: asName(service['image']),
    after: asObjects(service['after']).map(dependency => asName(dependency['service'])),
    volumes: asObjects(service['mounts']).flatMap(mount => readMount(mount, spec, unit)),
  }));
  const volumesByName = new Map<string, DeclaredVolume>();
  for (const volume of services.flatMap(({ volumes }) => volumes)) {
    const name = qualifyName(volume);
    if (volumesByName.get(name)?.isReader !== false) volumesByName.set(name, volume);
  }
  return {
    volumes: [...volumesByName.values()],
    sharesNetworks: spec['sharesNetworks'] === true,
    dependencies: asObjects(spec['dependsOn']).map(({ service, condition }) => ({
      service: asName(service),
      condition: conditions.find(known => known === condition) ?? 'started',
    })),
    hasHealthCheck: asObjects(spec['services']).some(service => 'health' in service),
    services: services.map(({ name, image, after, volumes }) => ({
      name,
      image,
      after,
      hasData: volumes.some(({ isReader }) => !isReader),
    })),
  };
}

function readMount(mount: Json, spec: Json, { driver }: Unit): readonly DeclaredVolume[] {
  const name = asName(mount['source']);
  if (mount['kind'] === 'volume') {
    const isShared = asList(spec['sharedVolumes']).includes(name);
    // The data of a Kubernetes claim or of a volume plugin is not on the server's own disk.
    const isMovable =
      driver !== 'kubernetes' && !Object.hasOwn(asObject(spec['volumeOptions']), name);
    return [{ kind: 'volume', name, isShared, isMovable, isReader: false }];
  }
  if (mount['kind'] !== 'folder' && mount['kind'] !== 'external') return [];
  const kind = mount['kind'] === 'folder' ? 'bind' : 'external';
  const isReader = mount['isReadOnly'] === true;
  return [{ kind, name, isShared: 'sharedVolumes' in spec, isMovable: false, isReader }];
}

/** Returns a name that distinguishes volumes of different kinds. */
export const qualifyName = ({ kind, name }: Pick<Volume, 'kind' | 'name'>): string =>
  `${kind} ${name}`;
