import test from 'ava';
import { type Files, readFiles } from './projects.ts';

/* Tests how the CLI reads projects from disk. */

const web = (keys = '', top = ''): Files => ({
  'compose.yaml': `${top}\nservices:\n  web:\n    image: web\n    ${keys}\n`,
});
const serviceType = 'ServiceType: Docker';
const base64 = (text: string): string => Buffer.from(text).toString('base64');

test('a file without ServiceType runs on Docker with one unit per service and no restart', t => {
  const text = `
services:
  web: {image: web, depends_on: {db: {condition: service_healthy}}, scale: 3, volumes: ["data:/d"]}
  db: {image: db, restart: always, volumes: ["data:/d", /cache], container_name: store}
  vpn: {image: vpn, network_mode: "service:db", restart: always}
volumes: {data: }`;
  const { units, services, errors } = readFiles(t, { 'compose.yaml': text });
  t.deepEqual(errors, []);
  t.like(units, [
    { services: ['web'], driver: 'docker', restart: 'never', replicas: 3 },
    { services: ['db', 'vpn'], restart: 'always', replicas: 1, order: 'stopFirst' },
  ]);
  t.deepEqual(units[0]?.spec.dependsOn, [{ service: 'db', condition: 'healthy' }]);
  t.like(units[1]?.spec, { sharesNetworks: true, networks: ['default'] });
  t.deepEqual(units[1]?.spec.sharedVolumes, ['data']);
  t.is(units[1]?.spec.volumes.length, 2);
  t.like(services['db'], { aliases: { default: ['store'] }, isStandard: true });
  t.like(services['vpn'], { namespaces: { network: 'service:db' }, after: [{ service: 'db' }] });
});

test('services that share a namespace wait once for each dependency of either', t => {
  const text = `
services:
  db: {image: a}
  cache: {image: a}
  vpn: {image: a, depends_on: [db]}
  web: {image: a, depends_on: [db, cache], network_mode: "service:vpn"}`;
  const { units, warnings } = readFiles(t, { 'compose.yaml': text });
  t.deepEqual(
    units[2]?.spec.dependsOn?.map(({ service }) => service),
    ['db', 'cache'],
  );
  t.regex(warnings, /^[^\n]*"services.vpn.depends_on" also covers[^\n]*$/);
});

test('x-service-type selects the driver, and a process may keep the image that Docker needs', t => {
  const { units, warnings } = readFiles(t, web('command: node a.js', 'x-service-type: Process'));
  t.like(units, [{ driver: 'process', restart: 'never' }]);
  t.regex(warnings, /"services.web.image" is ignored/);
});

test('a project is named after its folder, and with ServiceType after its file', t => {
  const readName = (top: string, options = {}) => readFiles(t, web('', top), options).name;
  const files = {
    'blog/compose.yaml': 'services: {a: {image: a}}',
    'My Wiki/docker-compose.yml': 'services: {a: {image: a}}',
  };
  t.is(readFiles(t, files, { paths: ['blog/compose.yaml'] }).name, 'blog');
  t.is(readFiles(t, files, { paths: ['My Wiki'] }).name, 'mywiki');
  t.is(readName('name: Mine'), 'mine');
  t.regex(readFiles(t, web('', 'name: Café')).warnings, /is named "caf"/);
  t.is(readName(`name: Mine\n${serviceType}`), 'Mine');
  const old = readFiles(t, web('', serviceType));
  t.is(old.name, 'compose');
  t.regex(old.warnings, /replaces any other project with that file name/);
  const other = readFiles(t, { 'app.yaml': 'services: {a: {image: a}}' }, { paths: ['app.yaml'] });
  t.is(other.name, 'app');
  t.regex(other.warnings, /where Docker Compose uses the folder/);
});

test('--name wins over COMPOSE_PROJECT_NAME and that over the file, with and without ServiceType', t => {
  for (const top of ['', serviceType]) {
    const files = { ...web('', `name: shop\n${top}`), '.env': 'COMPOSE_PROJECT_NAME=test' };
    t.like(readFiles(t, files, { name: 'staging' }), { name: 'staging', warnings: '' });
    const { name, warnings } = readFiles(t, files);
    t.is(name, 'test');
    t.regex(warnings, top === '' ? /^$/ : /after COMPOSE_PROJECT_NAME, and not "shop"/);
  }
});

test('variables come from the environment, then from .env, with and without ServiceType', t => {
  const keys = 'environment: ["WORD=%{WORD:-placeholder}", "PRICE=%{PRICE:-$$5}"]';
  for (const top of ['', serviceType]) {
    const read = (variables = {}) =>
      readFiles(t, { ...web(keys, top), '.env': 'WORD=mine' }, { variables }).services['web'];
    t.deepEqual(read()?.environment, { WORD: 'mine', PRICE: '$5' });
    t.is(read({ WORD: 'shell' })?.environment['WORD'], 'shell');
    t.regex(readFiles(t, web('user: $WHO', top)).warnings, /the variable WHO is not set/);
    const { errors } = readFiles(t, web('user: "%{WHO:?name one}"', top));
    t.regex(errors.join(), /WHO has no value: name one/);
  }
});

test('env_file is read in its short and long form, with and without ServiceType', t => {
  for (const top of ['', serviceType]) {
    for (const form of ['a.env', '[{path: a.env}, {path: b.env, required: false}]']) {
      const { services } = readFiles(t, { ...web(`env_file: ${form}`, top), 'a.env': 'WORD=mine' });
      t.deepEqual(services['web']?.environment, { WORD: 'mine' });
    }
  }
  const { errors } = readFiles(t, {
    ...web('env_file: [a.env, b.env]'),
    'a.env': 'A=1\nB="hunter2',
  });
  t.deepEqual(errors, [
    'a.env: line 2, column 1: the value has no closing quote',
    'compose.yaml: line 5, column 23: b.env does not exist',
  ]);
});

test('valid Compose syntax is accepted with its meaning, with and without ServiceType', t => {
  const cases: readonly (readonly [string, object])[] = [
    ['environment: ["OPTIONS=%{VERBOSE:+-v}"]', { environment: { OPTIONS: '' } }],
    ['volumes: [/cache]', { mounts: [{ kind: 'volume', target: '/cache' }] }],
    ['labels: [backup]', { labels: { backup: '' } }],
    ['mem_limit: 256MiB', { memoryMib: 256 }],
    ['read_only: %{LOCKED:-true}', { isReadOnly: true }],
    ['stop_grace_period: 1.5s', { stopGraceMs: 1500 }],
    ['stop_signal: 9', { stopSignal: 'SIGKILL' }],
    ['user: %{WEB_UID:-%{APP_UID:-1000}}', { user: '1000' }],
    ['ports: ["5353:53/udp"]', { udpPorts: [53] }],
  ];
  for (const top of ['', serviceType]) {
    for (const [keys, expected] of cases)
      t.like(readFiles(t, web(keys, top)).services['web'], expected, keys);
    t.deepEqual(readFiles(t, web('entrypoint: []', top)).services['web']?.entrypoint, []);
    t.is(readFiles(t, web('deploy: {replicas: "%{COPIES:-2}"}', top)).units[0]?.replicas, 2);
  }
});

test('non-ASCII text is kept in UTF-8 and UTF-16, and Latin-1 is refused with its line', t => {
  const text = 'services:\r\n  web:\r\n    image: web\r\n    command: [café, naïve]\r\n';
  for (const bytes of [
    Buffer.from(text),
    Buffer.from(`\ufeff${text}`),
    Buffer.from(`\ufeff${text}`, 'utf16le'),
  ])
    t.deepEqual(readFiles(t, { 'compose.yaml': bytes }).services['web']?.command, [
      'café',
      'naïve',
    ]);
  const { errors } = readFiles(t, { 'compose.yaml': Buffer.from(text, 'latin1') });
  t.regex(errors.join(), /^compose.yaml: line 4, column 18: .*not valid UTF-8/);
  const dotenv = readFiles(t, { ...web(), '.env': Buffer.from('A=grün', 'latin1') });
  t.regex(dotenv.errors.join(), /^.env: line 1, column 5: .*not valid UTF-8/);
});

test('all errors are reported at once, each with the file and line that set the value', t => {
  const { errors } = readFiles(t, {
    'compose.yaml': `services:
  web:
    image: web
    prots: [80]
    restrat: always
    depends_on: [nobody]
  db:
    build: .
    user: %{WHO:?}
`,
    'compose.override.yaml': 'services:\n  web:\n    mem_limit: much\n    volumes: ["data:/data"]',
  });
  const expected = [
    /^compose.override.yaml: line 3, .*expected an amount/,
    /^compose.override.yaml: line 4, .*not in the top-level volumes/,
    /^compose.yaml: line 4, .*did you mean "ports"/,
    /^compose.yaml: line 5, .*did you mean "restart"/,
    /^compose.yaml: line 6, .*"nobody", which is not a service/,
    /^compose.yaml: line 8, .*docker compose build --push db/,
    /^compose.yaml: line 9, .*WHO has no value/,
  ];
  t.is(errors.length, expected.length, errors.join('\n'));
  for (const [index, pattern] of expected.entries()) t.regex(errors[index] ?? '', pattern);
});

test('the override file applies to a folder, and is reported when only the main file is named', t => {
  const files = { ...web('user: a'), 'compose.override.yaml': 'services: {web: {user: b}}' };
  t.is(readFiles(t, files).services['web']?.user, 'b');
  const named = readFiles(t, files, { paths: ['compose.yaml'] });
  t.is(named.services['web']?.user, 'a');
  t.regex(named.warnings, /compose.override.yaml is not applied/);
});

test('cycles of include and extends are errors', t => {
  t.regex(readFiles(t, web('', 'include: [compose.yaml]')).errors.join(), /"include" has a cycle/);
  t.regex(readFiles(t, web('extends: web')).errors.join(), /"extends" has a cycle/);
  const viaFile = web('extends: {file: compose.yaml, service: web}');
  t.regex(readFiles(t, viaFile).errors.join(), /"extends" has a cycle/);
});

test('a service of an inactive profile is left out with a warning, and is not validated', t => {
  const files = {
    'compose.yaml': 'services: {web: {image: a}, tool: {build: ., profiles: [dev]}}',
  };
  const { units, warnings } = readFiles(t, files);
  t.deepEqual(
    units.map(({ name }) => name),
    ['web'],
  );
  t.regex(warnings, /"services.tool" is not deployed: .*--profile dev/);
  t.regex(readFiles(t, files, { profiles: ['dev'] }).errors.join(), /needs an image/);
});

test('relative files and read-only folders travel, and a writable folder becomes a volume', t => {
  const mounts = '["./a.conf:/a:ro", "./site:/site:ro", "./data:/data", "./seed:/seed"]';
  const { services, units, warnings } = readFiles(t, {
    ...web(
      `volumes: ${mounts}\n    secrets: [{source: key, mode: 0440}]`,
      'secrets: {key: {file: key}}',
    ),
    ...{ 'a.conf': 'a', 'site/b/c': 'c', 'data/.gitkeep': '', 'seed/d': 'd', key: 'secret' },
  });
  t.deepEqual(services['web']?.inlineFiles, [
    { target: '/a', data: base64('a'), mode: 0o644 },
    { target: '/site', entries: [{ path: 'b/c', data: base64('c'), mode: 0o644 }] },
    { target: '/seed', entries: [{ path: 'd', data: base64('d'), mode: 0o644 }], isSeed: true },
    { target: '/run/secrets/key', data: base64('secret'), mode: 0o440, isSecret: true },
  ]);
  // These names identify stored data, so they must never change.
  t.deepEqual(units[0]?.spec.sharedVolumes, ['bind-data-3a6eb079', 'bind-seed-19b25856']);
  t.regex(warnings, /mounts .\/data, which is empty, as a volume on the servers/);
});

test('a key whose neglect would lose or expose data is an error that says what to do', t => {
  const volume = 'volumes: {data: }';
  const files = { 'app.db': 'rows', 'data/a': 'a' };
  const db = (keys: string) => `\n  db: {image: web, ${keys}}`;
  const spread = 'deploy: {replicas: 3, placement: {max_replicas_per_node: 1}}\n    volumes: ';
  const network = (option: string) => `networks: {default: {driver_opts: {${option}}}}`;
  for (const [keys, top, error] of [
    [
      'volumes: [{type: volume, source: data, target: /d, volume: {subpath: public}}]',
      volume,
      /subpath.*a volume of its own/,
    ],
    ['volumes: ["./app.db:/app.db"]', '', /mounts .\/app.db for writing.*add ":ro"/],
    ['volumes: ["./app.db:/app.db:ro"]', '', undefined],
    ['volumes: ["data:/d:cached,readonly"]', volume, /readonly".*write `ro`/],
    ['volumes: ["data:/d:cached"]', volume, undefined],
    [
      'volumes: [{type: bind, source: /srv, target: /s, bind: {recursive: disabled}}]',
      '',
      /recursive.*without submounts/,
    ],
    [
      `volumes: ["./data:/backup:ro"]${db('volumes: ["./data/db:/db"]')}`,
      '',
      /never see .* folder db; mount that folder too/,
    ],
    [
      `volumes: ["./data:/backup:ro", "./data/db:/db:ro"]${db('volumes: ["./data/db:/db"]')}`,
      '',
      undefined,
    ],
    [`volumes_from: [db]${db('init: true')}`, '', /list them under "volumes" of db/],
    [`volumes_from: [db]${db('volumes: [/db]')}`, '', undefined],
    [`${spread}["data:/d"]`, volume, /all replicas share \/d on one server/],
    [`${spread}["/d"]`, '', undefined],
    ['logging: {driver: none}', '', /logging.*remove `driver: none`/],
    ['logging: {driver: json-file}', '', undefined],
    [
      'init: true',
      network('com.docker.network.bridge.host_binding_ipv4: 127.0.0.1'),
      /driver_opts.*an address in `ports`/,
    ],
    ['init: true', network('com.docker.network.driver.mtu: 1400'), undefined],
    [
      'command: [node]\n    network_mode: none',
      'x-service-type: Process',
      /network_mode" is only for containers/,
    ],
  ] as const) {
    const { errors } = readFiles(t, { ...web(keys, top), ...files });
    if (error === undefined) t.deepEqual(errors, [], keys);
    else t.regex(errors.join(), error, keys);
  }
});

test('a named volume that binds a relative folder is treated like that folder', t => {
  const top = 'volumes: {rows: {driver_opts: {type: none, o: bind, device: ./data}}}';
  const { units } = readFiles(t, web('volumes: ["rows:/data"]', top));
  t.deepEqual(units[0]?.spec.volumes, ['bind-data-3a6eb079']);
  t.is(units[0]?.spec.volumeOptions, undefined);
});

test('a relative folder above the size limit is refused, and never replaced by an empty volume', t => {
  const files = { ...web('volumes: ["./data:/data"]'), 'data/rows': Buffer.alloc(512 * 1024 + 1) };
  const { errors, kind } = readFiles(t, files);
  t.is(kind, 'tooLarge');
  t.regex(errors.join(), /exceeds the limit for files that travel, 512 KiB/);
  t.deepEqual(readFiles(t, { ...files, 'data/rows': Buffer.alloc(512 * 1024) }).errors, []);
});

test('a port without an address is published on all addresses only if the operator allows it', t => {
  const read = (top: string, addresses: string[]) =>
    readFiles(t, web('ports: ["8080:80"]', top), { allow: { images: ['web'], addresses } });
  t.is(read('', ['0.0.0.0']).units[0]?.publishes[0]?.host, '0.0.0.0');
  t.is(read(serviceType, ['0.0.0.0']).units[0]?.publishes[0]?.host, '127.0.0.1');
  const local = read('', []);
  t.is(local.units[0]?.publishes[0]?.host, '127.0.0.1');
  t.regex(local.warnings, /published only on 127.0.0.1/);
});

test('settings that weaken isolation are refused with the name of their opt-in', t => {
  for (const [keys, setting] of [
    ['privileged: true', 'privileged'],
    ['cap_add: [SYS_ADMIN]', 'capabilities'],
    ['devices: ["/dev/sda:/dev/sda"]', 'devices'],
    ['security_opt: ["seccomp:unconfined"]', 'securityOptions'],
    ['network_mode: host', 'hostNetwork'],
    ['pid: host', 'hostNamespaces'],
    ['ipc: host', 'hostNamespaces'],
    ['ports: ["80:80"]', 'lowPorts'],
    ['ports: ["0.0.0.0:8080:80"]', 'addresses'],
    ['volumes: ["/var/run/docker.sock:/x"]', 'engineSocket'],
    ['volumes: ["/:/x"]', 'engineSocket'],
    ['volumes: ["old:/x"]', 'externalVolumes'],
    ['networks: [edge]', 'externalNetworks'],
  ]) {
    for (const type of ['', serviceType]) {
      const top = `${type}\nvolumes: {old: {external: true}}\nnetworks: {edge: {external: true}}`;
      const { errors } = readFiles(t, web(keys, top), { allow: { images: ['web'] } });
      t.regex(errors.join(), new RegExp(`line 7, .* workloads.allow.${setting}`), keys);
    }
  }
});

test('with ServiceType, services in separate units get a warning that they cannot reach each other', t => {
  const text = 'services: {web: {image: a}, db: {image: b}}';
  t.is(readFiles(t, { 'compose.yaml': text }).warnings, '');
  const { warnings } = readFiles(t, { 'compose.yaml': `${serviceType}\n${text}` });
  t.regex(warnings, /"services.web" cannot reach db by name/);
});

test('with ServiceType, a key that the operator has not allowed is an error', t => {
  const files = web('ulimits: {memlock: -1}', serviceType);
  t.regex(readFiles(t, files, { allow: { images: ['web'] } }).errors.join(), /allow\.ulimits/);
});

test('a number with a leading zero is octal, with a warning unless it is a file mode', t => {
  const keys = 'scale: 010\n    secrets: [{source: a, mode: 0440}]';
  const top = `name: shop\n${serviceType}\nsecrets: {a: {file: a}}`;
  const { units, services, warnings } = readFiles(t, { ...web(keys, top), a: 'a' });
  t.is(units[0]?.replicas, 8);
  t.like(services['web'], { inlineFiles: [{ mode: 0o440 }] });
  t.regex(warnings, /^[^\n]*"services.web.scale" is the octal number 8[^\n]*$/);
});

test('with ServiceType, a service gets extra start time if the health check of its image applies', t => {
  const read = (keys: string, top: string) => readFiles(t, web(keys, top)).units[0]?.startMaxMs;
  t.is(read('', ''), 16 * 60_000);
  t.is(read('', serviceType), 16 * 60_000);
  const ownCheck = 'healthcheck: {test: [CMD, a], interval: 1s, timeout: 1s, retries: 1}';
  t.is(read(ownCheck, serviceType), 62_000);
});

test('settings that the Kubernetes driver refuses are errors of the service that has them', t => {
  const keys = 'network_mode: none\n    devices: ["/dev/a:/dev/a"]';
  t.deepEqual(readFiles(t, web(keys)).errors, []);
  const { errors } = readFiles(t, web(keys, 'x-service-type: Kubernetes'));
  t.is(errors.length, 2);
  t.regex(errors.join(), /"services.web" cannot run: .* support devices.* network_mode: none/);
});
