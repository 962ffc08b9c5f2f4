import type { Work } from '../../spec/driver.ts';
import type { ServiceWork, UnitWork } from '../../spec/unit-spec.ts';
import type { ContainerEngine } from './container-engine.ts';
import { deploymentLabels, type Home, nameFor, workLabels } from './container-labels.ts';

const commonNetwork = 'default';

/** What an engine keeps for one start of an instance, beside its containers: networks, volumes. */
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
   * One that is alone has nobody to talk to: it needs no network of its own, of which engines have
   * a few dozen.
   */
  networksOf({ networks }: ServiceWork): readonly string[] {
    if (this.#unit.services.length === 1) return [];
    const { instance, epoch } = this.#work;
    const wanted = networks.length === 0 ? [commonNetwork] : networks;
    return wanted.map(network => nameFor(this.#home, instance, epoch, network));
  }

  /**
   * The same for all instances of the replica on this server, one after the other. Other replicas
   * may run beside it: two databases must not write into one volume.
   */
  volumeNamed(volume: string): string {
    if (!this.#unit.volumes.includes(volume)) throw new Error(`the unit has no volume ${volume}`);
    const { deployment, replica } = this.#work;
    return nameFor(this.#home, deployment, volume, ...(replica === 0 ? [] : [replica]));
  }
}
