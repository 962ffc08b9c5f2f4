import { ClusterError } from '../../../common/errors/cluster-error.ts';
import type { ConsumerStatus } from '../transport/transport.ts';

/** Tells a running consumer once of each loss that retention has caused it. */
export class LossReporter {
  readonly #readStatus: () => Promise<ConsumerStatus | undefined>;
  readonly #report: (error: ClusterError) => void;
  #reported: ConsumerStatus['missed'];
  #epoch: string | undefined;

  constructor(
    readStatus: () => Promise<ConsumerStatus | undefined>,
    report: (error: ClusterError) => void,
  ) {
    this.#readStatus = readStatus;
    this.#report = report;
  }

  observe({ name, missed }: ConsumerStatus): void {
    const known = this.#reported;
    this.#reported = missed;
    if (missed === undefined || (missed.first === known?.first && missed.last === known.last))
      return;
    const cause = `retention removed entries from ${missed.first} to ${missed.last} before the consumer "${name}" had processed them, and it continues without them`;
    const remedy = `to end this report, run "gossip-raft consumer accept-loss ${name}"`;
    this.#report(new ClusterError('forgotten', `${cause}; ${remedy}`));
  }

  /** Takes the journal's epoch from a commit. After a trim, it checks without delaying a batch. */
  async checkAfter(epoch: string | undefined): Promise<void> {
    if (epoch === this.#epoch) return;
    this.#epoch = epoch;
    const status = await this.#readStatus().catch(() => {
      this.#epoch = undefined;
    });
    if (status) this.observe(status);
  }
}
