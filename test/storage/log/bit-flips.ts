import { SimulatedFileSystem } from '../../../src/simulation/cluster/file-system.ts';
import { toPosixPath } from '../../../src/simulation/cluster/path-map.ts';
import { entry, openLog, openMetadata } from '../crash-points.ts';

const entryCount = 12;

/** Creates a disk with a log in which each entry was durable before the next was appended. */
export async function filledDisk(
  count = entryCount,
  isClosed = true,
): Promise<SimulatedFileSystem> {
  const disk = new SimulatedFileSystem();
  const { log } = await openLog(disk);
  for (let index = 1; index <= count; index += 1) {
    log.append([entry(index, 1)], 0);
    for (let tick = 0; tick < 20; tick += 1) await new Promise(resolve => setImmediate(resolve));
  }
  const diskAfterKill = disk.afterKill();
  await log.close();
  return isClosed ? disk : diskAfterKill;
}

/** One corrupted version of a file. Undefined content means that the file is deleted. */
type Corruption = { readonly description: string; readonly content: Buffer | undefined };

/** Generates bit flips, zeroed ranges, truncations and a deletion of the file. */
export function generateCorruptions(intact: Buffer, flipStep = 5, cutStep = 8): Corruption[] {
  const usedBytes = intact.findLastIndex(byte => byte !== 0) + 1;
  const corruptions: Corruption[] = [{ description: 'deletion', content: undefined }];
  for (let offset = 0; offset < usedBytes; offset += flipStep) {
    const content = Buffer.from(intact);
    content[offset] = (content[offset] ?? 0) ^ 0x10;
    corruptions.push({ description: `bit at ${offset}`, content });
  }
  for (const sizeBytes of [96, 512, 4096]) {
    for (let offset = 0; offset < usedBytes; offset += sizeBytes) {
      const content = Buffer.from(intact).fill(
        0,
        offset,
        Math.min(offset + sizeBytes, intact.length),
      );
      if (!content.equals(intact))
        corruptions.push({ description: `${sizeBytes} zeros at ${offset}`, content });
    }
  }
  // Log records are 8-byte aligned, so the default step also hits every record boundary.
  for (let offset = 0; offset < usedBytes; offset += cutStep) {
    corruptions.push({
      description: `truncation at ${offset}`,
      content: intact.subarray(0, offset),
    });
  }
  return corruptions;
}

/**
 * Applies one corruption at a time to a cleanly closed log. Recovery must return the full log or
 * report a loss, and never silently return a shorter or different log.
 */
export async function checkBitFlips(): Promise<string[]> {
  const disk = await filledDisk();
  const violations: string[] = [];
  for (const path of disk.paths().filter(name => name.endsWith('.wal'))) {
    for (const { description, content } of generateCorruptions(disk.content(path))) {
      const corruptDisk = disk.afterKill();
      if (content === undefined) corruptDisk.remove(path);
      else corruptDisk.overwrite(path, content);
      const violation = await verifyRecovery(corruptDisk);
      if (violation !== undefined) violations.push(`${description} of ${path}: ${violation}`);
    }
  }
  return [...violations, ...(await checkNewestFile()), ...(await checkMisnamedFiles())];
}

/**
 * Checks that losing the newest segment after a kill is detected. The metadata does not have that
 * segment's length, but records that it existed.
 */
async function checkNewestFile(): Promise<string[]> {
  const diskAfterKill = await filledDisk(entryCount, false);
  const path = diskAfterKill.paths().findLast(name => name.endsWith('.wal')) ?? '';
  const headless = diskAfterKill.content(path).fill(0, 0, 96);
  const violations: string[] = [];
  for (const content of [undefined, headless, headless.subarray(0, 50)]) {
    const corruptDisk = diskAfterKill.afterKill();
    if (content === undefined) corruptDisk.remove(path);
    else corruptDisk.overwrite(path, content);
    const violation = await verifyRecovery(corruptDisk);
    if (violation !== undefined)
      violations.push(`${content?.length ?? 'no'} bytes of ${path}: ${violation}`);
  }
  return violations;
}

/** A segment overwritten with another from the same directory must be reported as corrupt. */
async function checkMisnamedFiles(): Promise<string[]> {
  const disk = await filledDisk();
  const paths = disk.paths().filter(name => name.endsWith('.wal'));
  const violations: string[] = [];
  for (const path of paths) {
    const corruptDisk = disk.afterKill();
    corruptDisk.overwrite(path, disk.content(paths.find(name => name !== path) ?? ''));
    const violation = await openLog(corruptDisk, undefined, 1_000_000).then(
      async ({ log, shortfall }) => {
        await log.close();
        return toPosixPath(shortfall?.file ?? '') === path
          ? undefined
          : `the wrong file was reported: ${shortfall?.file}`;
      },
      (error: Error) => error.message,
    );
    if (violation !== undefined) violations.push(`another segment copied to ${path}: ${violation}`);
  }
  return violations;
}

const expectedError = /another data directory|format version/;

async function verifyRecovery(disk: SimulatedFileSystem): Promise<string | undefined> {
  try {
    const { recovered, shortfall, log } = await openLog(disk, undefined, 1_000_000);
    await log.close();
    const { lastIndex, tail } = recovered;
    const isComplete = lastIndex === entryCount;
    if (!isComplete && shortfall === undefined)
      return `silent loss: only ${lastIndex} of ${entryCount} entries`;
    const isValid = tail.every(({ index, payload }) =>
      Buffer.from(payload).equals(entry(index, 1).payload),
    );
    if (!isValid || tail.length !== lastIndex) return 'found a wrong payload or a gap';
    if (shortfall !== undefined && !openMetadata(disk).isRecovering)
      return 'the loss was not persisted';
    // A second start must find a valid log and none of the quarantined files.
    const reopened = await openLog(disk, undefined, 1_000_000);
    await reopened.log.close();
    const isSame = reopened.recovered.lastIndex === lastIndex && reopened.shortfall === undefined;
    return isSame ? undefined : 'a second start recovered a different log';
  } catch (error) {
    const { message } = error as Error;
    return expectedError.test(message) ? undefined : message;
  }
}
