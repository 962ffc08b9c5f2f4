/* Invalid compose files, each with the error message it must produce. */

type BadDocument = readonly [text: string, problem: RegExp];

const document = (...lines: readonly string[]): string => lines.join('\n');
const withServices = (type: string, ...lines: readonly string[]): string =>
  document('name: shop', `ServiceType: ${type}`, '', 'services:', ...lines);
/** Builds a file with one process service and the given extra lines. */
const web = (...lines: readonly string[]): string =>
  withServices(
    'Process',
    '  web:',
    '    command: [node, web.js]',
    ...lines.map(line => `    ${line}`),
  );
/** Builds a file with one container service, an extra service line and top-level lines. */
const container = (line: string, ...top: readonly string[]): string =>
  document(withServices('Docker', '  web:', '    image: web', `    ${line}`), ...top);
const constraints = (first: number): string =>
  Array.from({ length: 40 }, (_, index) => `node.id != n${first + index}`).join();
const manyServices = (count: number): string =>
  withServices(
    'Docker',
    ...Array.from({ length: count }, (_, index) => `  s${index}: {image: web}`),
  );

const unparsable: readonly BadDocument[] = [
  ['', /the document is empty/],
  ['# nothing', /the document is empty/],
  ['{"name"', /line 1, column 8: invalid YAML or JSON/],
  ['```yaml\nname: a\n```', /remove the Markdown fence/],
  ['name:\u00a0a\nservices:\n  a: {}', /replace the non-breaking space/],
  ['name: 商店\nservices: {a: {image: a}}', /"name" is "商店", expected a name/],
  ['services: {"a\\nb": {}}', /expected a name of letters/],
  ['a: b: c', /line 1, column 4: .*nested mappings/],
  ['a: "no end', /missing closing "quote/],
  ['services:\n\tweb: 1', /line 2, column 1: .*tabs are not allowed/],
  ['a: !!js/function "x"', /line 1, column 4: .*unresolved tag: tag:yaml.org,2002:js\/function/],
  ['a: !ours {}', /unresolved tag: !ours/],
  ['__proto__: {polluted: yes}', /line 1, column 1: the key __proto__/],
  ['{"a": {"__proto__": {}}}', /the key __proto__/],
  ['? [a]\n: b', /expected a name as the key/],
  [web('command: [node]'), /line 7, column 5: duplicate key "command"/],
  ['a: *nobody', /cannot resolve an alias/],
  ['a: &a {b: *a}', /an alias refers to itself/],
  [
    document(
      'a: &a [x,x,x,x,x,x,x,x,x]',
      ...'bcdefg'.split('').map((name, index) => {
        const previousAlias = `*${'abcdef'[index]}`;
        return `${name}: &${name} [${Array(9).fill(previousAlias).join(',')}]`;
      }),
    ),
    /aliases expand/,
  ],
  [`a: &a ${JSON.stringify(Array(1000).fill(1))}\nb: [${'*a,'.repeat(99)}]`, /aliases expand/],
  ['['.repeat(100_000), /nested deeper than 50 levels/],
  ['- '.repeat(100_000), /nested deeper than 50 levels/],
  [`[${'1,'.repeat(100_000)}]`, /more than 50000 tokens/],
  [`a: "${'x'.repeat(1024 * 1024)}"`, /larger than 1024 KiB/],
];

const invalidDocuments: readonly BadDocument[] = [
  ['5', /the document is 5, expected an object/],
  ['[]', /the document is an array/],
  [withServices('Systemd', '  web: {}'), /line 2, column 1: "ServiceType" is "Systemd"/],
  ['ServiceType: Process', /"services" is missing/],
  ['ServiceType: Process\nservices: {}', /"services" is an object, expected at least one service/],
  [manyServices(500), /expected at most 200 services/],
  [
    withServices('Process', '  web:'),
    /line 5, column 3: "services.web" is null, expected an object/,
  ],
  [withServices('Process', '  a/b: {command: x}'), /"services.a\/b" .*expected a name of letters/],
  [withServices('Process', '  "..": {command: x}'), /expected a name of letters/],
  [web().replace('shop', '..'), /"name" is "\.\.", expected a name of letters/],
  [web('prots: [80]'), /line 7, column 5: .*unknown key "prots"; did you mean "ports"\?/],
  [web('environment: [TOKEN]'), /the variable TOKEN has no value/],
  [web('environment: {NODE_OPTIONS: "--import=x"}'), /"services.web.environment.NODE_OPTIONS"/],
  [
    web(`environment: {A: "${'x'.repeat(600_000)}"}`, 'labels: {a: *a}').replace('A: ', 'A: &a '),
    /"services.web" is larger than 1024 KiB/,
  ],
  [web(`labels: {a: "\${TAG}"}`), /line 7, column 14: the variable TAG has no value/],
  [web(`labels: {a: "\${${'a'.repeat(1_000_000)}"}`), /expected a variable such as/],
  [web(`labels: {a: "\${a:-${'-'.repeat(1_000_000)}"}`), /expected a variable such as/],
  [web(`labels: {a: "${'$'.concat('{a-').repeat(200_000)}"}`), /expected a variable such as/],
  [web('expose: ["1000-1999", 5000]'), /"services.web" has 1001 ports: expected at most 1000/],
  [
    web('ports: ["2000-2999:2000-2999"]'),
    /"services.web" has 1000 published ports: expected at most 500/,
  ],
  [
    web(`deploy: {placement: {constraints: [${constraints(0)}]}}`, 'depends_on: [a]').concat(
      `\n  a: {command: x, deploy: {placement: {constraints: [${constraints(40)}]}}}`,
    ),
    /"services.web" has 80 constraints: expected at most 50/,
  ],
  [web('expose: [70000]'), /expected a port from 1 to 65535/],
  [web('expose: all'), /expected a list of ports/],
  [web('ports: ["8080:99999"]'), /line 7, column 13: "services.web.ports.0" is "8080:99999"/],
  [web('ports: ["8000-8010:80-81"]'), /as many published ports/],
  [web('ports: ["8010-8000:1-11"]'), /expected a port/],
  [web('ports: ["8080:80", "8080:81"]'), /publishes 8080, which web already publishes/],
  [web('ports: ["17051:80"]'), /the rule "free port": the cluster uses this port/],
  [web('ports: {web: 80}'), /expected a list in which each item is a port/],
  [web('restart: sometimes'), /"services.web.restart" is "sometimes"/],
  [web('stop_grace_period: 1 week'), /expected a duration such as "10s"/],
  [web('stop_grace_period: 25h'), /expected at most 24h/],
  [web('stop_signal: SIGNOTHING'), /expected a signal/],
  [web('deploy: {replicas: -1}'), /expected an integer from 0 to 1000/],
  [web('deploy: {replicas: 10000}'), /expected an integer from 0 to 1000/],
  [web('deploy: {resources: {limits: {memory: much}}}'), /such as "64M"/],
  [web('deploy: {resources: {limits: {memory: 9999999999999g}}}'), /at most 1024G/],
  [web('deploy: {resources: {limits: {cpus: all}}}'), /such as 0.5/],
  [web('deploy: {placement: {constraints: [fast]}}'), /expected a comparison/],
  [web('deploy: {update_config: {order: any}}'), /expected "start-first"/],
  [web('depends_on: [db]'), /"services.web.depends_on" refers to "db", which is not a service/],
  [web('depends_on: [web]'), /has a dependency cycle: web -> web/],
  [
    web('depends_on: [a]', 'deploy: {replicas: 2}').concat('\n  a: {command: x, scale: 3}'),
    /"services.a" has a different "replicas" than web, which is placed with it/,
  ],
  ...['deploy: {replicas: 3}', 'restart: on-failure', 'x-fence: keep'].map(
    (line): BadDocument => [
      web('depends_on: [db]', line).concat('\n  db: {command: x}'),
      /"services.db" has a different "[a-z-]+" than web, which is placed with it/,
    ],
  ),
  [
    container('deploy: {update_config: {order: start-first}}').concat(
      '\n    depends_on: [db]\n  db: {image: db, volumes: ["/srv/db:/db"]}',
    ),
    /"services.db" has a different "order" than web/,
  ],
  [web('healthcheck: {test: curl localhost}'), /needs a shell: expected \["CMD"/],
  [web('healthcheck: {test: [SOMETHING]}'), /expected \["CMD", "program"/],
  [web('working_dir: /etc'), /is outside the directory/],
  [web('working_dir: a/../..'), /is outside the directory/],
  [web('user: root'), /a process has no mounts, networks or user of its own/],
  [web('networks: [default]'), /a process has no mounts/],
  [withServices('Process', '  web: {expose: [80]}'), /"services.web.command" is missing/],
  [withServices('Process', '  web: {command: []}'), /expected the program and its arguments/],
  [withServices('Process', `  web: {command: "echo 'a"}`), /in which every quote is closed/],
  [withServices('Docker', '  web: {command: x}'), /"services.web.image" is missing/],
  [container('networks: [front]'), /refers to "front", which is not in the top-level networks/],
  [container('volumes: ["data:/data"]'), /refers to "data", which is not in the top-level volumes/],
  [container('secrets: [key]'), /refers to "key", which is not in the top-level secrets/],
  [container('volumes: ["./here:/data"]'), /cannot refer to other files/],
  [container('volumes: ["/a/../etc:/data"]'), /expected an absolute path without "\.\."/],
  [container('ports: ["8080:80/sctp"]'), /expected "tcp", "udp"/],
  [container('tmpfs: ../x'), /expected an absolute path/],
  [container('image: web', 'volumes: {data: {external: true}}'), /duplicate key "image"/],
  [container('networks: [a]', 'networks: {a: {driver: host}}'), /expected "bridge"/],
  [container('secrets: [a]', 'secrets: {a: {}}'), /needs exactly one of "file" and "environment"/],
  [container('init: true', 'x-service-type: Docker'), /conflicts with "x-service-type"/],
  [container('network_mode: "container:other"'), /refers to a container outside this file/],
  [container('extends: {service: other}'), /"extends" refers to "other", which is not a service/],
  [container('profiles: [debug]'), /no service is selected/],
  [withServices('Docker', '  web: {build: .}'), /needs an image, because the servers do not build/],
];

/** Keys that are refused regardless of the server configuration. */
const refusedDocuments: readonly BadDocument[] = [
  container('post_start: [{command: x}]'),
  container('use_api_socket: true'),
  container('secrets: [a]', 'secrets: {a: {external: true}}'),
].map(text => [text, /which is not supported: /]);

export const badDocuments: readonly BadDocument[] = [
  ...unparsable,
  ...invalidDocuments,
  ...refusedDocuments,
];
