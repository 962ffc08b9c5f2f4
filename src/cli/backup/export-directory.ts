import { randomUUID } from 'node:crypto';
import { createWriteStream, existsSync, renameSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type ByteString, bytesOf } from '../../common/codec/byte-string.ts';
import { readStoredBatch } from '../../common/codec/stored-json.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { firstOfPeople } from '../../machines/kv/reserved.ts';
import { type KeysState, keysSlot } from '../../machines/kv/state.ts';
import { lockDirectoryForReading } from '../../storage/fs/directory-lock.ts';
import {
  demandDataDirectory,
  objectsOf,
  type Survey,
  surveyDirectory,
} from './inspect-directory.ts';

/**
 * `gossip-raft export DIRECTORY FILE`: writes the keys and journal entries of a data directory as
 * JSON Lines. Runs offline and read-only. From a corrupt directory it exports all readable data.
 */
export async function exportDirectory(directory: string, file: string): Promise<void> {
  const [path, target] = [resolve(directory), resolve(file)];
  demandDataDirectory(path);
  if (existsSync(target))
    throw new StartupError(`${target} already exists; choose another file name`);
  const lock = lockDirectoryForReading(path);
  await writeExport(path, target).finally(() => lock.release());
}

async function writeExport(path: string, target: string): Promise<void> {
  const survey = await surveyDirectory(path);
  const missing = [...survey.problems];
  const part = `${target}.${randomUUID()}.part`;
  const counts = { keys: 0, objects: 0 };
  try {
    const lines = Readable.from(linesOf(survey, missing, counts));
    await pipeline(lines, createWriteStream(part, { mode: 0o600 }));
    renameSync(part, target);
  } catch (error) {
    rmSync(part, { force: true });
    throw error;
  }
  const text = `${counts.keys} keys and ${counts.objects} journal entries`;
  process.stdout.write(`${target}: ${text}, as of log entry ${survey.position.index}\n`);
  if (missing.length === 0) return;
  const list = missing.map(one => `\n  - ${one}`).join('');
  throw new StartupError(`the data directory is corrupt, so the export is incomplete:${list}`);
}

type Counts = { keys: number; objects: number };

async function* linesOf(survey: Survey, missing: string[], counts: Counts): AsyncGenerator<string> {
  const { metadata, position } = survey;
  yield line({
    type: 'export',
    cluster: metadata?.clusterName ?? null,
    cluster_id: metadata?.config?.clusterId ?? null,
    server: metadata?.nodeId ?? null,
    term: position.term,
    index: position.index,
  });
  const { keys } = survey.sources.state.states[keysSlot.name] as KeysState;
  for (const [key, record] of keys.entries(firstOfPeople)) {
    counts.keys += 1;
    const { value, type, version, createRevision, modRevision } = record;
    yield line({
      type: 'key',
      ...textOf('key', key as ByteString),
      ...textOf('value', value),
      content_type: type,
      version,
      create_revision: createRevision,
      mod_revision: modRevision,
      has_lease: record.lease !== 0,
    });
  }
  for await (const found of objectsOf(survey)) {
    if (found.type === 'gap') {
      missing.push(`journal entries ${found.from} to ${found.to} are missing: ${found.why}`);
      yield line({ type: 'missing', from: found.from, to: found.to });
      continue;
    }
    const { firstSeq, term, data } = found.batch;
    for (const [place, object] of readStoredBatch(data).entries()) {
      counts.objects += 1;
      // Copy the JSON unparsed, to preserve numbers that do not fit in a double. Line breaks in
      // valid JSON are whitespace, and would split the record.
      const text = Buffer.from(object)
        .toString()
        .replace(/[\r\n]/g, ' ');
      yield `{"type":"object","seq":${firstSeq + place},"term":${term},"data":${text}}\n`;
    }
  }
  yield line({ type: 'end', ...counts, missing });
}

const line = (value: object): string => `${JSON.stringify(value)}\n`;

/** Returns the value under `name`, or in Base64 under `<name>_base64` if it is not UTF-8. */
function textOf(name: string, value: ByteString): object {
  const bytes = bytesOf(value);
  const text = bytes.toString('utf8');
  const isText = Buffer.from(text, 'utf8').equals(bytes);
  return isText ? { [name]: text } : { [`${name}_base64`]: bytes.toString('base64') };
}
