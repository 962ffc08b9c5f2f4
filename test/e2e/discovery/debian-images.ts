import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { TestEngine } from '../../fixtures/engines.ts';
import { createDirectory, run } from '../deployment/support.ts';

/* Builds images from the installed Debian packages. None of them declares a port. */

/** Redis picks its mode by the program's name, so `redis-tools` also contains the server. */
const programs = {
  busybox: 'busybox',
  nginx: 'nginx',
  perl: 'perl',
  'redis-cli': 'redis-cli',
  'redis-server': 'redis-check-rdb',
};
export const requiredPrograms = Object.values(programs);
const applets = ['sh', 'hostname', 'httpd', 'sleep', 'timeout', 'wget'];

/** Appends the query string, if there is one, to a Redis list. Responds with its host and the list. */
const notesProgram = `#!/bin/sh
[ -z "$QUERY_STRING" ] || redis-cli -h "$DB_HOST" rpush notes "$QUERY_STRING" > /dev/null || exit
notes=$(redis-cli -h "$DB_HOST" lrange notes 0 -1) || exit
printf 'Content-Type: text/plain\\r\\n\\r\\n%s\\n%s' "$(hostname)" "$notes"
`;
const udpEchoProgram = `#!/bin/perl
socket(S, 2, 2, 0) && bind(S, pack('SnNx8', 2, 53, 0)) or die $!;
while ($peer = recv(S, $data, 999, 0)) { send(S, "echo $data", 0, $peer) }
`;
/** Sends a datagram to port 53 of a host, and prints the reply. */
const udpAskProgram = `#!/bin/perl
socket(S, 2, 2, 0) && send(S, 'hello', 0, pack('Sna4x8', 2, 53, scalar gethostbyname $ARGV[0])) or die $!;
recv(S, $data, 999, 0);
print $data;
`;
const files = {
  'bin/udp-ask': udpAskProgram,
  'bin/udp-echo': udpEchoProgram,
  'etc/passwd': 'root:x:0:0::/:/bin/sh\nwww-data:x:33:33::/:/bin/sh\n',
  'etc/group': 'root:x:0:\nwww-data:x:33:\n',
  'run/.keep': '',
  'var/lib/nginx/.keep': '',
  'var/log/nginx/.keep': '',
  'www/cgi-bin/notes': notesProgram,
};
const baseImage = 'localhost/base';
const instructionsByImage = {
  busybox: ['STOPSIGNAL SIGKILL'],
  nginx: ['CMD ["nginx", "-g", "daemon off;"]', 'STOPSIGNAL SIGQUIT'],
  notes: ['CMD ["httpd", "-f", "-p", "80", "-h", "/www"]', 'STOPSIGNAL SIGKILL'],
  redis: ['CMD ["redis-server"]', 'WORKDIR /data', 'VOLUME /data'],
};
export const imageNames = Object.keys(instructionsByImage).map(name => `localhost/${name}`);

type ImageSet = {
  /** Maps names in `/bin` to the machine's programs. */
  readonly programs: Readonly<Record<string, string>>;
  /** Files and directories that keep their paths. */
  readonly paths?: readonly string[];
  readonly files: Readonly<Record<string, string>>;
  readonly instructionsByImage: Readonly<Record<string, readonly string[]>>;
};
export const shopImages: ImageSet = { programs, files, instructionsByImage };

/** Packs the programs and their libraries, and returns a function that loads the images. */
export async function packImages(
  images = shopImages,
): Promise<(engine: Pick<TestEngine, 'run'>) => Promise<void>> {
  const root = createDirectory();
  const createParent = (path: string): string => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  const copy = async (path: string, target: string): Promise<void> => {
    await run('cp', '--recursive', '--dereference', path, createParent(target));
    const libraries = await run('sh', '-c', 'ldd "$0" || true', path);
    for (const library of libraries.match(/\/\S+/g) ?? [])
      copyFileSync(library, createParent(library));
  };
  for (const [name, program] of Object.entries(images.programs))
    await copy(await run('sh', '-c', 'command -v "$0"', program), `bin/${name}`);
  for (const path of images.paths ?? []) await copy(path, path);
  for (const applet of applets) symlinkSync('busybox', join(root, 'bin', applet));
  for (const [path, content] of Object.entries(images.files))
    writeFileSync(createParent(path), content, { mode: 0o755 });
  const archive = `${root}.tar`;
  await run('tar', '--create', '--mode=a+rX', '--file', archive, '--directory', root, '.');
  return async engine => {
    await engine.run('import', '--change=ENV PATH=/bin', archive, baseImage);
    // Docker 20.10 cannot set a stop signal during an import.
    for (const [name, instructions] of Object.entries(images.instructionsByImage)) {
      const context = createDirectory();
      writeFileSync(join(context, 'Dockerfile'), [`FROM ${baseImage}`, ...instructions].join('\n'));
      await engine.run('build', '--quiet', '--network=none', `--tag=localhost/${name}`, context);
    }
  };
}
