import type { InstanceSpec } from '../../spec/driver.ts';
import type { ServiceSpec, UnitSpec } from '../../spec/unit-spec.ts';
import type { ContainerEngine } from './container-engine.ts';
import {
  buildDeploymentLabels,
  buildInstanceLabels,
  buildResourceName,
  type ResourceOwner,
} from './container-labels.ts';

const defaultNetworkName = 'default';

/** The networks and volumes used by one run of an instance. */
export class UnitResources {
  readonly #owner: ResourceOwner;
  readonly #spec: InstanceSpec;
  readonly #unit: UnitSpec;

  constructor(owner: ResourceOwner, spec: InstanceSpec, unit: UnitSpec) {
    this.#owner = owner;
    this.#spec = spec;
    this.#unit = unit;
  }

  async prepare({ api }: ContainerEngine): Promise<void> {
    const { deployment } = this.#spec;
    for (const Name of this.networks) {
      await api.createNetwork({ Name, Labels: buildInstanceLabels(this.#owner, this.#spec) });
    }
    for (const volume of this.#unit.volumes) {
      const Labels = buildDeploymentLabels(this.#owner, deployment);
      const { driver: Driver, options: DriverOpts } = this.#unit.volumeOptions?.[volume] ?? {};
      await api.createVolume({ Name: this.getVolumeName(volume), Labels, Driver, DriverOpts });
    }
  }

  get networks(): readonly string[] {
    return [...new Set(this.#unit.services.flatMap(service => this.getNetworks(service)))];
  }

  get volumes(): readonly string[] {
    return this.#unit.volumes.map(volume => this.getVolumeName(volume));
  }

  /**
   * Returns the networks a service joins. An instance with only one service gets none, because that
   * service has no peers and a container engine supports only a few dozen networks.
   */
  getNetworks({ networks }: ServiceSpec): readonly string[] {
    if (this.#unit.services.length === 1) return [];
    const { instance, epoch } = this.#spec;
    const names = networks.length === 0 ? [defaultNetworkName] : networks;
    return names.map(network => buildResourceName(this.#owner, instance, epoch, network));
  }

  /**
   * Returns the engine's name for a volume. Successive instances of a replica share it, but other
   * replicas on the same server do not: two databases must never write to one volume.
   */
  getVolumeName(volume: string): string {
    if (!this.#unit.volumes.includes(volume))
      throw new Error(`the volume ${volume} is not declared in the instance specification`);
    const { deployment, replica } = this.#spec;
    return buildResourceName(this.#owner, deployment, volume, ...(replica === 0 ? [] : [replica]));
  }
}
