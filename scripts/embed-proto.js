/*
 * Writes the parsed .proto files as a TypeScript module, so that a bundled client needs no files at
 * run time. The optional argument is the output directory.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import protobuf from 'protobufjs';

const [folder = 'src/transport/generated'] = process.argv.slice(2);
// One root for all files, or reflection would describe only the first file of each package.
const root = protobuf.loadSync(['server', 'client', 'exercise'].map(name => `proto/${name}.proto`));

writeFileSync(
  join(folder, 'schema.ts'),
  `// Generated from proto/ by "npm run generate".

export const schema: object = ${JSON.stringify(root.toJSON(), undefined, 2)};
`,
);
