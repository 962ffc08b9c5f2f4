import { decodeUtf8, encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { Aborted } from '../../contract/draft.ts';
import { countRecentFailures } from '../failures.ts';
import { type FleetView, listInstances } from '../fleet-view.ts';
import { mayBeRunning } from '../instance.ts';
import type { Deployment, Plan, PlannedUnit } from '../state.ts';
import { driverConfigMaxBytes, type Unit } from '../unit.ts';
import { isSameUnitSpec } from '../updates/rollback-target.ts';
import { type ImagePin, imageIdsMax } from './pin.ts';

/* Decides which image each version of a service runs. The results are replicated state. */

export type ResolvedImage = Pick<ImagePin, 'service' | 'digest'> & {
  readonly id: string;
  /** Set if the agent knows the pin, and its engine has that image under this other ID. */
  readonly isAlternative: boolean;
};

export const listPins = (fleet: Pick<FleetView, 'images'>, name: string): readonly ImagePin[] =>
  fleet.images.get(name)?.pins ?? [];

export const listPlannedUnits = (deployment: Deployment | undefined): readonly PlannedUnit[] =>
  [deployment?.plan, deployment?.before].flatMap(plan => plan?.units ?? []);

/** Stores the pins of the versions that can still start. */
export function storePins(fleet: FleetView, deployment: string, pins: readonly ImagePin[]): void {
  const units = listPlannedUnits(fleet.deployment(deployment));
  const versions = new Set(units.map(({ version }) => version));
  const kept = pins.filter(({ version }) => versions.has(version));
  fleet.images =
    kept.length === 0
      ? fleet.images.without(deployment)
      : fleet.images.with(deployment, { deployment, pins: kept });
}

/** Records the images that an agent has resolved, unless another agent was first. */
export function pinImages(
  fleet: FleetView,
  { deployment, version }: { readonly deployment: string; readonly version: number },
  images: readonly ResolvedImage[],
): void {
  const planned = listPlannedUnits(fleet.deployment(deployment));
  const { services = [] } = planned.find(entry => entry.version === version)?.unit ?? {};
  const pins = [...listPins(fleet, deployment)];
  for (const { service, id, digest, isAlternative } of images) {
    if (!services.includes(service)) continue;
    const index = pins.findIndex(pin => pin.version === version && pin.service === service);
    const pin = pins[index];
    if (pin === undefined && !isAlternative)
      pins.push({ version, service, pinnedAtMs: fleet.at.wallMs, digest, ids: [id] });
    else if (pin && isAlternative && !pin.ids.includes(id) && pin.ids.length < imageIdsMax)
      pins[index] = { ...pin, ids: [...pin.ids, id] };
  }
  storePins(fleet, deployment, pins);
}

/** Gives the new versions of a restart the images of those that they replace. */
export function inheritPins(fleet: FleetView, deployment: string, previous: Plan): void {
  const { units = [] } = fleet.deployment(deployment)?.plan ?? {};
  const pins = listPins(fleet, deployment);
  const inherited = previous.units.flatMap(({ version: replaced }, index) => {
    const { version = replaced } = units[index] ?? {};
    if (version === replaced) return [];
    return pins.filter(pin => pin.version === replaced).map(pin => ({ ...pin, version }));
  });
  storePins(fleet, deployment, [...pins, ...inherited]);
}

/**
 * Lets a deploy resolve the tags of the services that are not working, so that deploying the same
 * file again picks up a repaired image.
 */
export function unpinFailedUnits(fleet: FleetView, deployment: string): void {
  const pins = listPins(fleet, deployment);
  if (pins.length === 0) return;
  const { units = [] } = fleet.deployment(deployment)?.plan ?? {};
  const unpinned = new Set(
    units.flatMap(({ version, unit }) => (unit.replicas > 0 ? version : [])),
  );
  for (const instance of listInstances(fleet, deployment)) {
    if (mayBeRunning(instance) && countRecentFailures(instance, fleet.at.wallMs) === 0)
      unpinned.delete(instance.version);
  }
  const kept = pins.filter(({ version }) => !unpinned.has(version));
  storePins(fleet, deployment, kept);
}

/*
 * An image update adds the key `imageSet` to a unit's specification. It thereby is a release like any
 * other, which can be monitored and rolled back.
 */
const imageSetPattern = /(?:,"imageSet":(\d+))?\}$/;

function withImageSet(unit: Unit, imageSet: number | string): Unit {
  const spec = decodeUtf8(unit.content).trimEnd();
  const content = encodeUtf8(spec.replace(imageSetPattern, `,"imageSet":${imageSet}}`));
  if (content.length > driverConfigMaxBytes) throw new Aborted('deploymentTooLarge');
  return { ...unit, content };
}

/** Returns the deployment's units, of which those with `service`, or all, are a new release. */
export function planImageUpdate(
  fleet: FleetView,
  { plan }: Deployment,
  service: string | undefined,
): readonly Unit[] {
  const isSelected = ({ services }: Unit): boolean =>
    service === undefined || services.includes(service);
  if (!plan.units.some(({ unit }) => isSelected(unit))) throw new Aborted('serviceNotFound');
  const imageSet = fleet.nextToken();
  return plan.units.map(({ unit }) => (isSelected(unit) ? withImageSet(unit, imageSet) : unit));
}

/** Returns the units of a deployed file. Those that it does not change keep their image update. */
export function keepImageUpdates(
  fleet: FleetView,
  deployment: string,
  units: readonly Unit[],
): readonly Unit[] {
  if (fleet.level < featureLevels.pinnedImages) return units;
  const { units: planned = [] } = fleet.deployment(deployment)?.plan ?? {};
  return units.map(unit => {
    const current = planned.find(entry => entry.unit.name === unit.name)?.unit;
    const imageSet = current && imageSetPattern.exec(current.content)?.[1];
    if (current === undefined || imageSet === undefined) return unit;
    const updated = withImageSet(unit, imageSet);
    return isSameUnitSpec(updated, current) ? updated : unit;
  });
}
