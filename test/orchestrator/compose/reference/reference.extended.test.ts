import { missingProgram, testUnless } from '../../../fixtures/prerequisites.ts';
import { type Files, writeProject } from '../projects.ts';
import { compareWithReference, type Invocation } from './compare.ts';

/* Differential tests: the reader and `docker-compose config` must agree on these projects. */

const test = testUnless(missingProgram('docker-compose'));

/** `warned` lists the keys that differ on purpose. */
function agree(
  subject: string,
  files: Files,
  { warned = [], ...invocation }: Partial<Invocation> & { warned?: readonly string[] } = {},
): void {
  test(`the reader agrees with docker-compose on ${subject}`, t => {
    const result = compareWithReference({
      folder: writeProject(t, files),
      files: [],
      ...invocation,
    });
    const warnedKeys = result?.warned.map(text => text.split(': ')[0]).sort();
    t.deepEqual(
      { ...result, warned: warnedKeys },
      { hasBuild: false, errors: [], silent: [], warned },
    );
  });
}

agree(
  'variables',
  {
    'compose.yaml': `
name: %{NAME:-My.Shop}
services:
  web:
    image: web:%{TAG-latest}
    environment:
      - A=$SET/%{SET}x/$$SET/$ 5/$1
      - B=%{EMPTY:-a}%{EMPTY-b}%{UNSET-c}%{SET:+d}%{EMPTY:+e}%{EMPTY+f}%{UNSET+g}
      - C=%{UNSET:-%{OTHER:-%{SET}}}|%{UNSET:-$$5}|%{UNSET:-{a}b}|%{SET:-%{UNSET:?unused}}
      - D=%{SET:?}%{EMPTY?}$UNSET %{COMPOSE_PROJECT_NAME} %{FILE} %{BOTH}
      - $SET=named
      - SET
      - UNSET
    labels: {$SET: $SET, empty: }
`,
    '.env': 'FILE=$BOTH-file\nBOTH=file\nTAG=1.10\n',
  },
  { variables: { SET: 'set', EMPTY: '', BOTH: 'shell' } },
);

agree(
  'env files',
  {
    'compose.yaml': `
services:
  web:
    image: web
    env_file: [a.env, {path: none.env, required: false}, {path: raw.env, format: raw}, b.env]
    environment: {OWN: own, GONE: }
    label_file: labels
`,
    'a.env': String.raw`
# comment
  export A = spaced value # comment
B=a#b
C="two
lines\t\"quoted\" \$SET $SET \\ \x" # comment
D='$SET \n it\'s'
E: colon
F=%{A}-%{OWN}-%{UNSET:-default}
G=
OWN=file
GONE=file
SET
UNSET
dotted.name-1=café
`,
    'raw.env': '# comment\nRAW="$SET" # kept\n',
    'b.env': '\ufeffB2=$B\r\nG=later\r\n',
    labels: 'tier=web\n',
  },
  { variables: { SET: 'set' } },
);

agree(
  '--env-file and profiles',
  {
    'compose.yaml': `
services:
  web: {image: "web:$TAG", depends_on: {cache: {condition: service_started, required: false}}}
  cache: {image: cache, profiles: [cache]}
  debug: {image: debug, profiles: [tools, debug]}
`,
    '.env': 'TAG=unused',
    'a.env': 'TAG=1',
    'b.env': 'TAG=$TAG.2',
  },
  { envFiles: ['a.env', 'b.env'], profiles: ['debug'] },
);

agree('numbers, booleans, durations and sizes', {
  'compose.yaml': `
services:
  web:
    image: web
    environment: {A: 0755, B: 1.10, C: 0x10, D: yes, E: true, F: 1_000, G: 1234567890123456789}
    init: "yes"
    read_only: %{LOCKED:-true}
    tty: "false"
    stop_grace_period: 1m0.5s
    stop_signal: usr1
    mem_limit: 1.5 GiB
    mem_reservation: 64mb
    shm_size: 1000000
    cpus: ".5"
    cpu_shares: "512"
    ulimits: {nproc: "100", nofile: {soft: 10, hard: "20"}}
    healthcheck: {test: exit 0, interval: 1h, timeout: 1500ms, retries: "5", start_period: 0s}
    deploy: {replicas: "%{COPIES:-2}"}
`,
});

agree('commands', {
  'compose.yaml': String.raw`
services:
  a: {image: a, command: "sh -c 'echo \"$$HOME\"' \"\" a\\ b", entrypoint: ""}
  b:
    image: b
    command: printf "a\n\$$x" '\n' $$(date +%s) 2>&1
    entrypoint: []
  c:
    image: c
    command: >
      serve --a
      --b && other
`,
});

agree(
  'ports and networks',
  {
    'compose.yaml': `
services:
  web:
    image: web
    container_name: shop-web
    ports: ["80:80", "53:53/udp", 53:53, "127.0.0.1:8000-8002:9000-9002", "[::1]:81:81", {target: 82, published: "8082"}]
    expose: [1, "2-3", 4/tcp]
    networks: {front: {aliases: [www]}, back: , proxy: }
    links: ["db:store"]
    extra_hosts: {a: 10.0.0.1, b: "::1"}
  db: {image: db, hostname: database, networks: [back], ports: [5432]}
  side: {image: side, network_mode: "service:db"}
  host: {image: host, network_mode: host, cap_add: [NET_ADMIN], devices: [/dev/fuse], dns: 10.0.0.2}
networks: {front: , back: {internal: true}, proxy: {external: true, name: edge}}
`,
  },
  { warned: ['services.db.ports'] },
);

agree(
  'mounts, secrets and configs',
  {
    'compose.yaml': `
services:
  web:
    image: web
    volumes: [/cache, "data:/data/", "old:/old:ro", "nfs:/nfs", "/srv/a:/a:ro", "~/b:/b", "./site:/site:ro", "./web.conf:/web.conf:ro", "./state:/state", {type: tmpfs, target: /t}]
    tmpfs: /run:size=1m
    secrets: [key, {source: token, target: renamed}]
    configs: [inline, {source: file, target: /etc/file}]
volumes: {data: , old: {external: true}, nfs: {driver_opts: {type: nfs, device: ":/x"}}}
secrets: {key: {file: ./key}, token: {environment: TOKEN}}
configs: {inline: {content: "token=$TOKEN"}, file: {file: web.conf}}
`,
    ...{
      'site/index.html': 'café',
      'site/img/a.bin': Buffer.from([0, 255]),
      'web.conf': 'a',
      key: 'b',
    },
  },
  { variables: { TOKEN: 'c' }, warned: ['services.web.mount /state'] },
);

const baseFile = `
x-common: &common {restart: always, environment: [A=1, B=2, C=3]}
services:
  web:
    <<: *common
    image: web
    command: [a, b]
    ports: ["8080:80"]
    expose: [1]
    dns: 10.0.0.1
    labels: {a: "1"}
    volumes: ["one:/data", "one:/kept"]
    depends_on: {db: {condition: service_healthy}}
    healthcheck: {test: [CMD, a], retries: 7}
    user: root
  db: {<<: *common, image: db, ports: ["5432:5432"], networks: [default]}
  old: {image: old}
volumes: {one: , two: }
`;
const overrideFile = `
services:
  web:
    command: [c]
    environment: {B: two, C: !reset null, D: 4}
    ports: ["8080:80", "8081:81"]
    expose: !override [2]
    dns: [10.0.0.2]
    labels: [b=2]
    volumes: [{type: volume, source: two, target: /data}]
    depends_on: [db, new]
    healthcheck: {test: [CMD, b]}
    user: !reset null
  db: {ports: !reset [], networks: {default: {aliases: [store]}}, restart: "no"}
  old: !reset null
  new: {image: new, volumes: ["./file:/file:ro"]}
`;
const mergedBase = baseFile.replace('[A=1, B=2, C=3]', '{A: 1, B: 2, C: 3}');
agree('the default override file', {
  'compose.yaml': mergedBase,
  'compose.override.yaml': overrideFile,
  file: 'a',
});
agree(
  'several files in different folders',
  { 'compose.yaml': mergedBase, 'prod/more.yaml': overrideFile, file: 'a' },
  { files: ['compose.yaml', 'prod/more.yaml'] },
);
agree('several documents in one file', {
  'compose.yaml': `${baseFile}---\nservices: {web: {environment: [B=two, A]}}`,
});
agree('COMPOSE_ variables in .env', {
  '.env': 'COMPOSE_FILE=a.yaml:b.yaml\nCOMPOSE_PROJECT_NAME=named\nCOMPOSE_PROFILES=x,y\n',
  'a.yaml': 'name: other\nservices: {a: {image: a, profiles: [y]}}',
  'b.yaml': 'services: {a: {user: b}, b: {image: b, profiles: [z]}}',
});

agree('extends and include', {
  'compose.yaml': `
include: [db/compose.yaml, {path: [cache/a.yaml, cache/b.yaml], env_file: cache.env}]
services:
  web:
    extends: {file: common/base.yaml, service: app}
    environment: [B=web]
    ports: !override ["8081:80"]
    depends_on: [db]
  worker: {extends: web, command: work, ports: !reset []}
`,
  'common/base.yaml': `
services:
  root: {image: "app:$TAG", env_file: app.env, volumes: ["./conf:/conf:ro"]}
  app: {extends: {service: root}, environment: {A: base, B: base}, ports: ["8080:80"]}
`,
  ...{ 'common/app.env': 'FROM=common', 'common/conf': 'common', '.env': 'TAG=1' },
  'db/compose.yaml':
    'services: {db: {image: "db:$TAG$SUFFIX", volumes: ["data:/d", "./conf:/c:ro"]}}\nvolumes: {data: }',
  ...{ 'db/.env': 'TAG=2\nSUFFIX=-slim', 'db/conf': 'db', 'cache.env': 'SIZE=5' },
  ...{
    'cache/a.yaml': 'services: {cache: {image: cache}}',
    'cache/b.yaml': 'services: {cache: {command: $SIZE}}',
  },
});
