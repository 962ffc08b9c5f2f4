import type { NodeId } from '../../consensus/state/types.ts';
import type { NotAdmitted } from '../../host/core/admission.ts';
import type { Acknowledgement } from '../../host/core/pending-requests.ts';
import type { Warrant } from '../../host/core/read-barrier.ts';
import type { QueryDemand } from '../../host/queries.ts';
import type { QueryAnswer } from '../../machines/runtime/registry.ts';
import type { Shown } from '../checkers/state-checker.ts';

/** What has become of a command; a session that was opened has the index of its entry. */
export type ProposalOutcome =
  | { readonly type: 'acknowledged'; readonly ack: Acknowledgement }
  | { readonly type: 'opened'; readonly session: number }
  /** Not let into the log, and never will be. */
  | { readonly type: 'notAdmitted'; readonly reason: NotAdmitted['reason'] }
  | { readonly type: 'refused'; readonly leader: NodeId | undefined };

/** What a read of one key has found, and what that rests on. */
export type KeyAnswer = Shown & {
  readonly warrant: Warrant;
  /** When the gate let it go; on its way it only gets older. */
  readonly answeredAtMs: number;
};

/** A query with what its answer shall rest on. */
export type Asked = {
  readonly name: string;
  readonly query: object;
  readonly demand: QueryDemand;
};

/** What came of it; its answer shows all of the log up to an entry. */
export type QueryAnswered = {
  readonly answer: unknown;
  readonly index: number;
  readonly fromMs: number;
};

/** Jobs as a worker gets them. */
export type HandedJobs = QueryAnswer<'jobs.claimed'>['jobs'];

/** Who gets jobs for workers, at one server as long as that leads. */
export type HandedListener = {
  /** What the request has got; nothing, if it waits no longer. */
  handed(id: string, jobs: HandedJobs): void;
  ended(): void;
};

/** A watch at one server, as long as that lives. */
export type WatchStream = {
  /** The watcher has taken what was sent. */
  drained(): void;
  stop(): void;
};
