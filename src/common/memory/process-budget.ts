import { mebibyte } from '../types.ts';
import { BufferBudget } from './buffer-budget.ts';
import { getOldSpaceBytes, type ProcessMemory, readProcessMemory } from './process-memory.ts';
import { readSendQueues } from './send-queues.ts';

const [heapFraction, systemMemoryFraction] = [1 / 16, 1 / 32];
const budgetMinBytes = 32 * mebibyte;

export function computeBufferBudgetBytes(memory: ProcessMemory): number {
  const bytes = Math.min(
    getOldSpaceBytes(memory) * heapFraction,
    memory.systemBytes * systemMemoryFraction,
  );
  return Math.max(budgetMinBytes, Math.floor(bytes / mebibyte) * mebibyte);
}

let processBudget: BufferBudget | undefined;

/** Returns the budget that all ports of this process share. */
export function getBufferBudget(): BufferBudget {
  processBudget ??= new BufferBudget(computeBufferBudgetBytes(readProcessMemory()), {
    readSendQueues,
    startTimer: (run, delayMs) => void setTimeout(run, delayMs).unref(),
  });
  return processBudget;
}
