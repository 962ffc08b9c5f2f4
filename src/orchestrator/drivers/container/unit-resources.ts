import type { Work } from '../../spec/driver.ts';
import type { ServiceWork, UnitWork } from '../../spec/unit-spec.ts';
import type { ContainerEngine } from './container-engine.ts';
import { deploymentLabels, type Home, nameFor, workLabels } from './container-labels.ts';

const commonNetwork = 'default';

/** The networks and volumes used by one run of an instance. */
export class UnitRoom {
  readonly #home: Home;
  readonly #work: Work;
  readonly #unit: UnitWork;

  constructor(home: Home, work: Work, unit: UnitWork) {
    this.#home = home;
    this.#work = work;
    this.#unit = unit;
  }

  async prepare({ api }: ContainerEngine): Promise<void> {
    const { deployment } = this.#work;
    for (const Name of this.networks) {
      await api.createNetwork({ Name, Labels: workLabels(this.#home, this.#work) });
    }
    for (const Name of this.volumes) {
      const Labels = deploymentLabels(this.#home, deployment);
      await api.createVolume({ Name, Labels });
    }
  }

  get networks(): readonly string[] {
    return [...new Set(this.#unit.services.flatMap(service => this.networksOf(service)))];
  }

  get volumes(): readonly string[] {
    return this.#unit.volumes.map(volume => this.volumeNamed(volume));
  }

  /**
   * Returns the networks a service joins. A single-service unit gets none, because it has no peers
   * and an engine supports only a few dozen networks.
   */
  networksOf({ networks }: ServiceWork): readonly string[] {
    if (this.#unit.services.length === 1) return [];
    const { instance, epoch } = this.#work;
    const wanted = networks.length === 0 ? [commonNetwork] : networks;
    return wanted.map(network => nameFor(this.#home, instance, epoch, network));
  }

  /**
   * Returns the engine's name for a volume. Successive instances of a replica share it, but other
   * replicas on the same server do not: two databases must never write to one volume.
   */
  volumeNamed(volume: string): string {
    if (!this.#unit.volumes.includes(volume)) throw new Error(`the unit has no volume ${volume}`);
    const { deployment, replica } = this.#work;
    return nameFor(this.#home, deployment, volume, ...(replica === 0 ? [] : [replica]));
  }
}
