import { MalformedBytes } from '../../../common/codec/byte-reader.ts';
import { truncateUtf8 } from '../../../common/codec/byte-string.ts';
import type { Steps } from '../../../common/steps.ts';
import { isAttributed } from '../../../machines/runtime/access/attribution.ts';
import {
  type Command,
  decodeCommandInSteps,
  findUndecodableItem,
  type TransactCommand,
} from '../../../machines/runtime/command.ts';
import { hasClaims } from '../../../machines/runtime/encoding/claims-envelope.ts';
import { hasEffects } from '../../../machines/runtime/encoding/effects-envelope.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import { MalformedMessage } from '../../../transport/wire/validate.ts';
import { validateTransactionInSteps } from '../../validation/transaction.ts';
import { createRefusal } from '../rejections.ts';

const commandsPerRequestMax = 10_000;
const violationMaxBytes = 500;

/**
 * Thrown when some transactions of a message are invalid. The refusal lists them, and the client
 * resends the others.
 */
export class InvalidTransactions extends MalformedMessage {
  readonly refusal: Refused;

  constructor(detail: string, transactions: number[], violations: string[] = []) {
    super(detail);
    this.refusal = { ...createRefusal('REFUSAL_INVALID', detail), transactions, violations };
  }
}

/**
 * Decodes and validates a client's commands. A committed entry cannot be taken back, so invalid
 * commands must never reach the log. Throws a MalformedMessage.
 */
export function* readTransactionsInSteps(
  commands: readonly Uint8Array[],
): Steps<readonly TransactCommand[]> {
  const { length } = commands;
  if (length === 0 || length > commandsPerRequestMax) {
    throw new MalformedMessage(`expected 1 to ${commandsPerRequestMax} commands, got ${length}`);
  }
  let itemCount = 0;
  const transactions: TransactCommand[] = [];
  for (const [commandIndex, bytes] of commands.entries()) {
    if (isAttributed(bytes)) {
      throw new MalformedMessage(
        `command ${commandIndex} contains caller identities, which only the leader may add`,
      );
    }
    if (hasEffects(bytes)) {
      throw new MalformedMessage(
        `command ${commandIndex} contains state machine effects, which only the leader may add`,
      );
    }
    if (hasClaims(bytes)) {
      throw new MalformedMessage(
        `command ${commandIndex} contains the claims of workers, which only the leader may add`,
      );
    }
    const command = yield* decodeOrThrow(bytes, commandIndex, itemCount);
    // Only servers may propose the other command types.
    if (command.type !== 'transact') {
      throw new MalformedMessage(`command ${commandIndex} is not a transaction`);
    }
    itemCount += command.items.length;
    transactions.push(command);
  }
  yield* assertValidTransactions(transactions);
  return transactions;
}

function* decodeOrThrow(
  bytes: Uint8Array,
  commandIndex: number,
  itemsBefore: number,
): Steps<Command> {
  try {
    return yield* decodeCommandInSteps(bytes);
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    const detail = `command ${commandIndex} cannot be read: ${error.message}`;
    const index = findUndecodableItem(bytes);
    if (index === undefined) throw new MalformedMessage(detail);
    throw new InvalidTransactions(detail, [itemsBefore + index]);
  }
}

function* assertValidTransactions(commands: readonly TransactCommand[]): Steps<void> {
  const invalidIndexes: number[] = [];
  const violations: string[] = [];
  for (const [index, { transaction }] of commands.flatMap(({ items }) => items).entries()) {
    if (index > 0) yield;
    const violation = yield* validateTransactionInSteps(transaction);
    if (violation === undefined) continue;
    invalidIndexes.push(index);
    violations.push(truncateUtf8(violation, violationMaxBytes));
  }
  const [firstViolation] = violations;
  if (firstViolation !== undefined)
    throw new InvalidTransactions(firstViolation, invalidIndexes, violations);
}
