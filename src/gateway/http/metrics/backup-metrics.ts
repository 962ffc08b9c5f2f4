import { Gauge, type Registry } from '@prometheus-io/client';
import type { MemberView } from '../../../client/cluster/member-view.ts';
import { recordedKinds } from '../../../common/backup-kinds.ts';

/** The Prometheus metrics for the ages of backups. */
export class BackupMetrics {
  readonly #age: Gauge<string>;
  readonly #kindAge: Gauge<'kind'>;
  readonly #kindLimit: Gauge<'kind'>;

  constructor(registry: Registry) {
    const registers = [registry];
    this.#age = new Gauge({
      name: 'gossip_raft_backup_age_seconds',
      help: 'Time since the last completed backup of any kind; absent if none is recorded',
      registers,
    });
    this.#age.remove();
    this.#kindAge = new Gauge({
      name: 'gossip_raft_backup_kind_age_seconds',
      help: 'Time since the last completed backup of one kind: file, target, follow or other',
      labelNames: ['kind'],
      registers,
    });
    this.#kindLimit = new Gauge({
      name: 'gossip_raft_backup_kind_limit_seconds',
      help: 'The age at which a kind of backup is overdue, or 0 for never',
      labelNames: ['kind'],
      registers,
    });
  }

  observe(members: readonly MemberView[]): void {
    this.#age.remove();
    this.#kindAge.reset();
    this.#kindLimit.reset();
    // A server that lags knows only older backups.
    const [newest] = members
      .map(({ figures }) => figures.filter(({ machine }) => machine === 'backup'))
      .map(figures => new Map(figures.map(({ name, value }) => [name, value])))
      .filter(figures => figures.size > 0)
      .sort((a, b) => (a.get('ageSeconds') ?? 0) - (b.get('ageSeconds') ?? 0));
    if (newest === undefined) return;
    this.#age.set(newest.get('ageSeconds') ?? 0);
    for (const kind of recordedKinds) {
      const ageSeconds = newest.get(`${kind}AgeSeconds`);
      if (ageSeconds === undefined) continue;
      this.#kindAge.set({ kind }, ageSeconds);
      this.#kindLimit.set({ kind }, newest.get(`${kind}LimitSeconds`) ?? 0);
    }
  }
}
