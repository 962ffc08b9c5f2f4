import { createWriteStream, existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { serializeEntryLine } from '../../api/journal/entry-json.ts';
import { type ByteString, toBuffer } from '../../common/codec/byte-string.ts';
import { readStoredBatch } from '../../common/codec/stored-json.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { renameSync, rmSync } from '../../common/platform/held-files.ts';
import { createPartialPath, createPrivateFile } from '../../common/platform/private-files.ts';
import { isHole } from '../../formats/journal-batch.ts';
import { getJournalState } from '../../host/journal/journal-reader.ts';
import { scanJournal } from '../../host/journal/scan-journal.ts';
import type { MachineDefinition } from '../../machines/contract/definition.ts';
import { customState, isActive, listRecords } from '../../machines/custom/state.ts';
import { stringifyValue } from '../../machines/custom/stored-value.ts';
import { firstUserKey } from '../../machines/kv/reserved.ts';
import { type KeysState, keysSlot } from '../../machines/kv/state.ts';
import { containRejections } from '../../server/core/contain-rejections.ts';
import { lockDirectoryForReading } from '../../storage/fs/directory-lock.ts';
import { loadMachines } from '../machines/load-machines.ts';
import {
  assertDataDirectory,
  type DirectoryInspection,
  inspectDirectory,
} from './inspect-directory.ts';

/**
 * `gossip-raft export DIRECTORY FILE`: writes the keys, custom state machines and journal entries
 * of a data directory as JSON Lines. Runs offline and read-only. From a corrupt directory it
 * exports all readable data.
 */
export async function exportDirectory(
  directory: string,
  file: string,
  options: { readonly machine?: readonly string[] } = {},
): Promise<void> {
  const [path, outputPath] = [resolve(directory), resolve(file)];
  assertDataDirectory(path);
  if (existsSync(outputPath))
    throw new StartupError(`${outputPath} already exists; choose another file name`);
  const machines = (await loadMachines(options.machine)).map(containRejections);
  const lock = lockDirectoryForReading(path);
  await writeExport(path, outputPath, machines).finally(() => lock.release());
}

async function writeExport(
  path: string,
  outputPath: string,
  machines: readonly MachineDefinition[],
): Promise<void> {
  const inspection = await inspectDirectory(path, machines);
  const problems = [...inspection.problems];
  const tempPath = createPartialPath(outputPath);
  const counts = { keys: 0, objects: 0 };
  try {
    createPrivateFile(outputPath, '', tempPath);
    const lines = Readable.from(generateLines(inspection, problems, counts));
    await pipeline(lines, createWriteStream(tempPath, { flags: 'r+' }));
    renameSync(tempPath, outputPath);
  } catch (error) {
    rmSync(tempPath, { force: true });
    throw error;
  }
  const countSummary = `${counts.keys} keys and ${counts.objects} journal entries`;
  process.stdout.write(
    `${outputPath}: ${countSummary}, as of log entry ${inspection.position.index}\n`,
  );
  if (problems.length === 0) return;
  const problemList = problems.map(problem => `\n  - ${problem}`).join('');
  throw new StartupError(
    `the data directory is corrupt, so the export is incomplete:${problemList}`,
  );
}

type ExportCounts = { keys: number; objects: number };

async function* generateLines(
  inspection: DirectoryInspection,
  problems: string[],
  counts: ExportCounts,
): AsyncGenerator<string> {
  const { metadata, position } = inspection;
  yield toJsonLine({
    type: 'export',
    cluster: metadata?.clusterName ?? null,
    cluster_id: metadata?.config?.clusterId ?? null,
    server: metadata?.nodeId ?? null,
    term: position.term,
    index: position.index,
  });
  const { keys } = inspection.sources.state.states[keysSlot.name] as KeysState;
  for (const [key, record] of keys.entries(firstUserKey)) {
    counts.keys += 1;
    const { value, type, version, createRevision, modRevision } = record;
    yield toJsonLine({
      type: 'key',
      ...encodeField('key', key as ByteString),
      ...encodeField('value', value),
      content_type: type,
      version,
      create_revision: createRevision,
      mod_revision: modRevision,
      has_lease: record.lease !== 0,
    });
  }
  for (const record of listRecords(customState(inspection.sources.state.states)).filter(isActive)) {
    const { name, version } = record;
    const state = stringifyValue(record.state, Number.POSITIVE_INFINITY);
    yield `{"type":"machine","name":${JSON.stringify(name)},"version":${version},"state":${state}}\n`;
  }
  for await (const chunk of scanJournal(inspection.sources)) {
    if (chunk.type === 'gap') {
      problems.push(`journal entries ${chunk.from} to ${chunk.to} are missing: ${chunk.reason}`);
      yield toJsonLine({ type: 'missing', from: chunk.from, to: chunk.to });
      continue;
    }
    const { batch } = chunk;
    if (isHole(batch)) continue;
    for (const [offset, data] of readStoredBatch(batch.data).entries()) {
      counts.objects += 1;
      const entry = serializeEntryLine({ ...batch, seq: batch.firstSeq + offset, data });
      yield `{"type":"object",${entry.slice(1)}\n`;
    }
  }
  for (const consumer of getJournalState(inspection.sources.state).consumers.values())
    yield toJsonLine({ type: 'consumer', ...consumer });
  yield toJsonLine({ type: 'end', ...counts, missing: problems });
}

const toJsonLine = (value: object): string => `${JSON.stringify(value)}\n`;

/** Returns the value under `name`, or in Base64 under `<name>_base64` if it is not UTF-8. */
function encodeField(name: string, value: ByteString): object {
  const bytes = toBuffer(value);
  const text = bytes.toString('utf8');
  const isText = Buffer.from(text, 'utf8').equals(bytes);
  return isText ? { [name]: text } : { [`${name}_base64`]: bytes.toString('base64') };
}
