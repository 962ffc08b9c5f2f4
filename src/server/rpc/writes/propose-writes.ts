import { scheduler } from '../../../common/scheduling/scheduler.ts';
import type { Steps } from '../../../common/steps.ts';
import { type ExpensiveWrite, sumRows } from '../../../host/core/write-scheduler.ts';
import { admitWrites, proposeWrites } from '../../../host/write-path.ts';
import { decodeCommandInSteps, type TransactCommand } from '../../../machines/runtime/command.ts';
import { writeBacklogMessage } from '../../../machines/runtime/quota/write-cost.ts';
import type { PutEntriesReply } from '../../../transport/generated/gossipraft/PutEntriesReply.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { checkFeatureWrites } from '../feature-handlers.ts';
import {
  admissionToRefusal,
  coreRejectionToRefusal,
  createRefusal,
  notLeaderRefusal,
} from '../rejections.ts';

/** A valid and authorized PutEntries message. */
export type WriteMessage = {
  readonly requestId: number;
  readonly refusalsOnly: boolean;
  /** How long its expensive writes may wait. Default: `defaultTurnWaitMs`. */
  readonly turnWaitMs: number | undefined;
  readonly receivedAtMs: number;
  /** The payloads of its log entries. */
  readonly commands: readonly Uint8Array[];
};

export type ReplyStream = {
  write(reply: PutEntriesReply): void;
  isClosed(): boolean;
  getAddress(): string;
  /** Reports a bug and ends the stream, so that the client resends its writes. */
  fail(error: unknown): void;
};

const defaultTurnWaitMs = 10_000;

const measureBytes = ({ commands }: WriteMessage): number =>
  commands.reduce((sum, { length }) => sum + length, 0);

/**
 * Proposes a message as one batch, or refuses all of it. If it has expensive writes, it waits for
 * their turn. A client that allows no wait learns which they are, and resends the others at once.
 * Returns the refusal if it is immediate. A later one goes to `stream`. See `host/write-path.ts`.
 */
export function proposeInTurn(
  context: ServerContext,
  message: WriteMessage,
  decodedCommands: readonly TransactCommand[],
  stream: ReplyStream,
): Refused | undefined {
  const { writes, host } = context;
  const { turnWaitMs, commands } = message;
  const refusal = checkWrites(context, message, decodedCommands);
  if (refusal !== undefined) return refusal;
  const isLeader = host.view().role === 'leader';
  const expensive = isLeader ? writes.findExpensive(commands, decodedCommands) : [];
  const excess = turnWaitMs === 0 && expensive.length > 1 ? writes.findExcess(expensive) : [];
  if (excess.length > 0) return createNoTurnRefusal(excess);
  const rows = sumRows(expensive);
  if (writes.tryStart(rows)) propose(context, message, decodedCommands, rows, stream);
  else if (turnWaitMs === 0) return createNoTurnRefusal(expensive);
  else if (!writes.hasRoomToWait(measureBytes(message))) return createNoTurnRefusal([]);
  else waitAndPropose(context, message, expensive, stream).catch(stream.fail);
  return undefined;
}

/** Keeps only the encoded commands while it waits, because the decoded ones are far larger. */
async function waitAndPropose(
  context: ServerContext,
  message: WriteMessage,
  expensive: readonly ExpensiveWrite[],
  stream: ReplyStream,
): Promise<void> {
  const { writes, host } = context;
  const { requestId, turnWaitMs, commands } = message;
  const refuse = (refused: Refused): void => stream.write({ requestId, refused });
  const hasTurn = await writes.wait(expensive, {
    address: stream.getAddress(),
    sizeBytes: measureBytes(message),
    waitMaxMs: turnWaitMs ?? defaultTurnWaitMs,
  });
  if (!hasTurn) {
    const { role, leader } = host.view();
    if (role !== 'leader') return refuse(notLeaderRefusal(leader));
    return refuse(createNoTurnRefusal(turnWaitMs === undefined ? [] : expensive));
  }
  const rows = sumRows(expensive);
  // The client resends the writes of a closed stream.
  if (stream.isClosed()) return writes.finishAt(undefined, rows);
  const decodedCommands = await scheduler.run(measureBytes(message), decodeAgain(commands));
  const refusal = checkWrites(context, message, decodedCommands);
  if (refusal === undefined) return propose(context, message, decodedCommands, rows, stream);
  writes.finishAt(undefined, rows);
  refuse(refusal);
}

function* decodeAgain(payloads: readonly Uint8Array[]): Steps<TransactCommand[]> {
  const commands: TransactCommand[] = [];
  for (const payload of payloads)
    commands.push((yield* decodeCommandInSteps(payload)) as TransactCommand);
  return commands;
}

/** Without `writes`, the client sends the whole message again after a pause. */
const createNoTurnRefusal = (writes: readonly ExpensiveWrite[]): Refused => ({
  ...createRefusal('REFUSAL_OVERLOADED', writeBacklogMessage),
  transactions: writes.map(({ index }) => index),
});

function propose(
  context: ServerContext,
  { requestId, refusalsOnly, receivedAtMs, commands }: WriteMessage,
  decodedCommands: readonly TransactCommand[],
  rows: number,
  { write }: ReplyStream,
): void {
  mirrorRequests(context, decodedCommands);
  // The commands are accepted or rejected together, so the first result applies to all.
  let hasReplied = false;
  proposeWrites(context, commands, decodedCommands, result => {
    const position = result.type === 'appended' ? result.position : undefined;
    if (position !== undefined) context.requestTimes?.proposed(position.index, receivedAtMs);
    if (hasReplied) return;
    hasReplied = true;
    if (rows > 0) context.writes.finishAt(position && position.index + commands.length - 1, rows);
    if (position === undefined) write({ requestId, refused: coreRejectionToRefusal(result) });
    else if (!refusalsOnly) write({ requestId, accepted: position });
  });
}

const checkWrites = (
  context: ServerContext,
  message: WriteMessage,
  commands: readonly TransactCommand[],
): Refused | undefined =>
  admissionToRefusal(admitWrites(context, commands, measureBytes(message))) ??
  checkFeatureWrites(context, commands);

function mirrorRequests(
  { textMirror, host }: ServerContext,
  commands: readonly TransactCommand[],
): void {
  if (textMirror === undefined || host.view().role !== 'leader') return;
  for (const command of commands) textMirror.requested(command);
}
