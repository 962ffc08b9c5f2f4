import {
  getOldSpaceBytes,
  type ProcessMemory,
  readProcessMemory,
} from '../../common/memory/process-memory.ts';
import { mebibyte } from '../../common/types.ts';
import { memoryQuotaMinBytes } from '../../config/cluster-configuration.ts';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';

type MemoryLimits = Pick<LoadedConfiguration['limits'], 'memoryQuotaBytes' | 'tailMaxBytes'>;

/**
 * Fraction of the heap that the replicated state may use by default. Writing or installing a
 * snapshot can hold two copies of the state, and requests need the rest.
 */
const stateHeapFraction = 1 / 4;
/**
 * Fraction of system memory that the replicated state may use by default. The process also needs
 * memory for log buffers, code and uncollected garbage.
 */
const stateSystemMemoryFraction = 1 / 8;
/**
 * Size limit of the cache of recent log entries, as a fraction of the memory budget. The cache can
 * grow to twice its limit, and a small entry takes several times its size on the heap.
 */
const logCacheFraction = 1 / 32;
/** Size limit of the cache of journal pages, as a fraction of the memory budget. */
const pageCacheFraction = 1 / 4;

/** The largest memory quota that this server accepts. */
export const memoryBudgetBytes = (limits: MemoryLimits, memory = readProcessMemory()): number =>
  limits.memoryQuotaBytes ?? defaultBudgetBytes(memory);

/** The size of the in-memory log tail: `limits.tailMaxBytes`, or less on a small heap. */
export const tailBudgetBytes = (limits: MemoryLimits, memory = readProcessMemory()): number =>
  Math.min(limits.tailMaxBytes, Math.floor(defaultBudgetBytes(memory) * logCacheFraction));

/** The size of the cache of journal pages: `limits.pageCacheMaxBytes`, or less with little memory. */
export const pageCacheBudgetBytes = (
  { pageCacheMaxBytes }: Pick<LoadedConfiguration['limits'], 'pageCacheMaxBytes'>,
  memory = readProcessMemory(),
): number =>
  Math.min(pageCacheMaxBytes, Math.floor(defaultBudgetBytes(memory) * pageCacheFraction));

/** Startup warnings about a configured quota that does not fit this process. */
export function memoryWarnings(limits: MemoryLimits, memory = readProcessMemory()): string[] {
  const safeBytes = defaultBudgetBytes(memory);
  if (memoryBudgetBytes(limits, memory) <= safeBytes) return [];
  return [
    `limits.memoryQuotaBytes is ${limits.memoryQuotaBytes}, but this process can safely hold ` +
      `only ${safeBytes} bytes of state and may run out of memory. Lower the quota, or raise ` +
      '--max-old-space-size and the memory limit of the container.',
  ];
}

function defaultBudgetBytes(memory: ProcessMemory): number {
  const bytes = Math.min(
    getOldSpaceBytes(memory) * stateHeapFraction,
    memory.systemBytes * stateSystemMemoryFraction,
  );
  return Math.max(memoryQuotaMinBytes, Math.floor(bytes / mebibyte) * mebibyte);
}
