import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text as readStream } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { parseJsonBodyInSteps } from '../../src/api/core/parse-json.ts';
import { readTlsFiles } from '../../src/cli/import/tls-files.ts';
import { readConfigurationText } from '../../src/cli/security/configuration-file.ts';
import { requireText, streamAsUtf8 } from '../../src/common/platform/decode-text.ts';
import { runToEnd } from '../../src/common/steps.ts';
import { readServerSettings } from '../../src/config/environment.ts';
import { loadConfiguration } from '../../src/config/load-configuration.ts';
import { readRevocations } from '../../src/security/revocation-file.ts';
import { readPem } from '../../src/security/tls-files.ts';

const toUtf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le');
const encoders: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': text => Buffer.from(text),
  'UTF-8 with a byte order mark': text => Buffer.from(`\ufeff${text}`),
  'UTF-16LE': toUtf16,
  'UTF-16BE': text => toUtf16(text).swap16(),
};

function createFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-text-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

const streamByteByByte = (bytes: Buffer): Promise<string> =>
  readStream(streamAsUtf8(Readable.from([...bytes].map(byte => Buffer.of(byte))), 'stdin'));

for (const [encoding, encode] of Object.entries(encoders)) {
  test(`text in ${encoding} decodes whole and as a stream`, async t => {
    for (const text of ['', 'a', 'grün 😀\r\n\uFFFD']) {
      t.is(requireText(encode(text), 'a.txt'), text);
      t.is(await streamByteByByte(encode(text)), text);
    }
  });

  test(`the files of a server are read in ${encoding}`, t => {
    const folder = createFolder(t);
    const save = (name: string, text: string): string => {
      writeFileSync(join(folder, name), encode(text));
      return join(folder, name);
    };
    const json = '{"nodes": {"n0": "localhost:7051"}, "dataDirectory": "données"}';
    const configuration = loadConfiguration(save('c.json', json), {});
    t.like(configuration, { dataRoot: join(folder, 'données'), warnings: [] });
    t.is(readConfigurationText(configuration), json);

    const xml = `<ClusterConfig><MyID>1</MyID><ListenerAddress>:7051</ListenerAddress>
      <ElectionTimeout>900000000</ElectionTimeout><HeartbeatTimeout>50000000</HeartbeatTimeout>
      <CommitTimeout>50000000</CommitTimeout></ClusterConfig>`;
    t.is(loadConfiguration(save('c.xml', xml), {}).ownServer, 'n1');

    save('.env', 'GOSSIP_RAFT_LOG_PATH=grün');
    t.regex(readServerSettings(configuration.path, {}).logPath ?? '', /grün$/);

    const revocation = { serial: '0A', name: 'né', expiresAtMs: 1 };
    save('revoked.jsonl', `${JSON.stringify(revocation)}\r\n`);
    t.deepEqual(readRevocations(folder), [revocation]);

    const ca = save('ca.pem', '-----BEGIN');
    t.is(readPem(ca), '-----BEGIN');
    const files = readTlsFiles('etcd', { ca, cert: undefined, key: undefined });
    t.is(files?.ca?.toString(), '-----BEGIN');
  });
}

test('requireText names the input, the line and the cause for any other encoding', t => {
  const noMark = 'is binary, UTF-32, or UTF-16 without a byte order mark';
  for (const [bytes, message] of [
    [Buffer.from('a\r\nb\rgrün', 'latin1'), 'line 3 of a.txt is not valid UTF-8'],
    [toUtf16('a\nb').subarray(0, -1), 'line 2 of a.txt is not valid UTF-16LE'],
    [Buffer.from('ab', 'utf16le'), `line 1 of a.txt ${noMark}`],
    [Buffer.from('fffe000061000000', 'hex'), `line 1 of a.txt ${noMark}`],
  ] as const) {
    t.throws(() => requireText(bytes, 'a.txt'), { message: `${message}; save it as UTF-8` });
  }
});

test('streamAsUtf8 rejects truncated UTF-16', async t => {
  await t.throwsAsync(streamByteByByte(toUtf16('ab').subarray(0, -1)), {
    message: 'stdin is not valid UTF-16LE; save it as UTF-8',
  });
});

test('the error for a JSON body with a byte order mark names the mark', t => {
  t.throws(() => runToEnd(parseJsonBodyInSteps(Buffer.from('\ufeff[{}]'))), {
    code: 'badJson',
    message: /begins with a byte order mark/,
  });
});

test('readPem accepts Latin-1 in the text around the blocks, and CR as a line break', t => {
  const path = join(createFolder(t), 'ca.pem');
  writeFileSync(path, 'friendlyName: Müller\r-----BEGIN', 'latin1');
  t.true(readPem(path).endsWith('\n-----BEGIN'));
});
