import { Gauge, type Registry } from 'prom-client';
import type { MemberView } from '../../../client/cluster/member-view.ts';

/** The Prometheus metric for the age of the last backup. */
export class BackupMetrics {
  readonly #age: Gauge;

  constructor(registry: Registry) {
    this.#age = new Gauge({
      name: 'gossip_raft_backup_age_seconds',
      help: 'Time since the last completed backup; absent if none is recorded',
      registers: [registry],
    });
    this.#age.remove();
  }

  observe(members: readonly MemberView[]): void {
    const ages = members
      .flatMap(({ figures }) => figures)
      .filter(({ machine, name }) => machine === 'backup' && name === 'ageSeconds')
      .map(({ value }) => value);
    // A server that lags knows only an older backup.
    if (ages.length > 0) this.#age.set(Math.min(...ages));
    else this.#age.remove();
  }
}
