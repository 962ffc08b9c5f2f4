/*
 * Generates src/transport/generated from proto/, below the working directory: the message types,
 * and the parsed schema, so that a bundled client needs no files at run time. Every build runs this
 * script. It writes nothing if the directory is up to date.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const require = createRequire(import.meta.url);
const folder = 'src/transport/generated';
const digestPath = join(folder, '.digest');
const protoFiles = ['server.proto', 'client.proto', 'exercise.proto'];
const etcdProtoFiles = ['etcd.proto', 'etcd-lock.proto', 'etcd-election.proto'];

try {
  require.resolve('protobufjs');
} catch {
  process.stderr.write('cannot build: the dependencies are not installed; run "npm ci" first\n');
  process.exit(1);
}

if (!existsSync(digestPath) || readFileSync(digestPath, 'utf8') !== computeDigest()) {
  // Parse first, so that a syntax error leaves the previous output in place.
  const schema = parseSchema(protoFiles);
  const etcdSchema = parseSchema(etcdProtoFiles, { keepCase: true });
  rmSync(folder, { recursive: true, force: true });
  generateTypes();
  writeSchema('schema.ts', schema);
  writeSchema('etcd-schema.ts', etcdSchema);
  writeFileSync(digestPath, computeDigest());
}

function writeSchema(name, schema) {
  writeFileSync(
    join(folder, name),
    `// Generated from proto/ by "npm run generate".

export const schema: object = ${JSON.stringify(schema, undefined, 2)};
`,
  );
}

/** Covers the output too, because checking out an old commit replaces or deletes those files. */
function computeDigest() {
  const hash = createHash('sha256').update(readFileSync(fileURLToPath(import.meta.url)));
  for (const name of ['@grpc/proto-loader', 'protobufjs']) {
    hash.update(require(`${name}/package.json`).version);
  }
  for (const path of [...listFiles('proto', '.proto'), ...listFiles(folder, '.ts')]) {
    hash.update(path).update(readFileSync(path));
  }
  return hash.digest('hex');
}

function listFiles(directory, extension) {
  return readdirSync(directory, { recursive: true })
    .filter(name => name.endsWith(extension))
    .map(name => join(directory, name))
    .sort((a, b) => (a < b ? -1 : 1));
}

function parseSchema(files, options) {
  try {
    // One root for all files, or reflection would describe only the first file of each package.
    const { Root } = require('protobufjs');
    return new Root()
      .loadSync(
        files.map(name => `proto/${name}`),
        options,
      )
      .toJSON();
  } catch (error) {
    process.stderr.write(`cannot generate ${folder} from proto/: ${error.message}\n`);
    process.exit(1);
  }
}

function generateTypes() {
  const generator = require.resolve('@grpc/proto-loader/build/bin/proto-loader-gen-types.js');
  const flags = [
    '--longs=Number',
    '--enums=String',
    '--defaults',
    '--oneofs',
    '--grpcLib=@grpc/grpc-js',
    '--importFileExtension=.ts',
    '--targetFileExtension=.ts',
    `--outDir=${folder}`,
    '--includeDirs=proto',
  ];
  execFileSync(process.execPath, [generator, ...flags, '--', ...protoFiles], { stdio: 'inherit' });
}
