/* A unit that uses the settings that all container drivers support, and an allow list for it. */

const health = {
  command: ['check', '$(A)'],
  intervalMs: 2500,
  timeoutMs: 100,
  retries: 4,
  startMs: 0,
};
const data = { kind: 'volume', source: 'My_Data', target: '/data', isReadOnly: false };

export const elaborateUnit = {
  volumes: ['My_Data'],
  services: [
    {
      ...{ name: 'Web_App.1', image: 'app', isStandard: true, pullPolicy: 'always', health },
      ...{ entrypoint: ['sh', '-c'], command: ['echo $(date) $$ naïve'], user: '1000:100' },
      environment: { WORD: 'café $(HOME)', PORT: '3000' },
      ...{
        ports: [80, 53],
        udpPorts: [53],
        aliases: { default: ['shop'] },
        platform: 'linux/amd64',
      },
      after: [
        { service: 'db', is: 'healthy' },
        { service: '1-migrate', is: 'completed' },
      ],
      ...{ workingFolder: '/srv', memoryFolders: ['/tmp', '/run'], stopGraceMs: 90_000 },
      ...{
        hostname: 'Shop',
        extraHosts: [{ host: 'Other', address: '192.0.2.7' }],
        groups: ['44'],
      },
      ...{
        dnsServers: ['192.0.2.53'],
        dnsSearch: ['example.test'],
        dnsOptions: ['ndots:2', 'rotate'],
      },
      ...{ hasTty: true, isStdinOpen: true, shmBytes: 2 ** 26, memoryMib: 64, cpuMille: 500 },
      ...{ memoryReservationMib: 32, sysctls: { 'net.core.somaxconn': '1024' } },
      ...{
        capabilities: { add: ['NET_ADMIN'], drop: ['ALL'] },
        ulimits: { nofile: { soft: 9, hard: 99 } },
      },
      mounts: [
        data,
        { kind: 'folder', source: '/usr', target: '/host', isReadOnly: true },
        { kind: 'external', source: 'theirs', target: '/theirs', isReadOnly: false },
      ],
      inlineFiles: [
        { target: '/run/secrets/key', data: 'eA==', mode: 0o400, isSecret: true },
        { target: '/www', entries: [{ path: 'menü/a b.html', data: '' }, { path: 'empty' }] },
        { target: '/nothing', entries: [] },
      ],
    },
    { name: 'db', image: 'app', health, mounts: [data], isPrivileged: true },
    { name: '1-migrate', image: 'app', after: [{ service: 'db', is: 'started' }] },
  ],
};

export const permissiveAllowList = {
  ...{ images: ['app'], mounts: [], pull: true, readOnlyMounts: ['/usr'] },
  ...{ externalVolumes: ['theirs'], capabilities: ['NET_ADMIN'], privileged: true },
};
