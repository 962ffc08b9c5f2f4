import type { CallEffect } from '../../../machines/contract/call-effects.ts';
import type { Row } from '../../../machines/custom/snapshot.ts';
import type { MachineRecord } from '../../../machines/custom/state.ts';
import type { CallPosition, Task, TaskResult } from '../code-task.ts';

/* The messages between a server and its code process, which have the same release. */

/** Names a copy of a machine's state in the code process. */
export type CopyId = { readonly name: string; readonly stamp: number };

export type CopyChange =
  | (CopyId & { readonly type: 'patch'; readonly fromStamp: number; readonly patch: string })
  /** A part of a whole state, in the rows of a snapshot. */
  | (CopyId & { readonly type: 'rows'; readonly rows: readonly Row[]; readonly isLast: boolean })
  | (CopyId & { readonly type: 'drop' });

export type CodeRequest = {
  readonly changes: readonly CopyChange[];
  readonly work?: {
    readonly task: Task;
    readonly records: readonly Omit<MachineRecord, 'state'>[];
  };
};

/** The process keeps the state after each transaction, under its stamp. */
export type CodeResponse = Omit<TaskResult, 'transactions'> & {
  readonly transactions: readonly {
    readonly effects: readonly CallEffect[];
    readonly hasReadIndex: boolean;
    /** The machines that the commands used, with the stamps at which the transaction leaves them. */
    readonly after: readonly CopyId[];
  }[];
};

export type ChannelReply =
  | { readonly type: 'response'; readonly json: string }
  /** The process has ended, with all its copies. The next request starts a new one. */
  | {
      readonly type: 'ended';
      /** The call that was running. Undefined if the request had not reached one. */
      readonly position: CallPosition | undefined;
      /** Whether it was killed because it did not respond in time. */
      readonly isTimeout: boolean;
      /** How it ended, such as `exit code 1`. */
      readonly cause: string;
    };

/** The connection to a code process. It carries one request at a time. */
export type CodeChannel = {
  /**
   * Sends a `CodeRequest`, and blocks for up to `waitMs` for the reply. The process is killed if it
   * takes much longer than `limitMs`.
   */
  send(json: string, limitMs: number, waitMs: number): ChannelReply | Promise<ChannelReply>;
};
