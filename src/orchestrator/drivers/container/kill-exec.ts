import type { Container, Exec } from 'dockerode';
import { listPids, parseStatFields, tryReadText } from '../process/process-table.ts';
import type { ContainerEngine } from './container-engine.ts';
import { describeNodeRuntime, ensureRelayImage, relayImage } from './empty-image.ts';

/**
 * Kills a command in a container with its process group, for which the engines have no request. Does
 * nothing unless the command runs and is visible in this process's /proc.
 */
export async function killExec(
  engine: ContainerEngine,
  container: Container,
  exec: Exec,
): Promise<void> {
  const pids = engine.isPodman ? listPodmanPids(exec) : await listDockerPids(exec);
  // If the engine has another PID namespace, its number may belong to any process here.
  for (const pid of pids.filter(entry => readProc(entry, 'cgroup').includes(container.id))) {
    try {
      process.kill(-pid, 'SIGKILL');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EPERM') throw error;
      const innerPid = /^NSpid:.*\s(\d+)$/m.exec(readProc(pid, 'status'))?.[1];
      if (innerPid !== undefined) await killFromHelper(engine, container, innerPid);
    }
  }
}

const readProc = (pid: number, file: string): string => tryReadText(`/proc/${pid}/${file}`) ?? '';

async function listDockerPids(exec: Exec): Promise<number[]> {
  const { Running, Pid } = await exec.inspect();
  return Running ? [Pid] : [];
}

/** Podman 4 reports no PID for a health check. Its parent is a monitor with the exec's ID as an argument. */
const listPodmanPids = ({ id }: Exec): number[] =>
  listPids().filter(pid => {
    const [, parent] = parseStatFields(readProc(pid, 'stat'));
    return readProc(Number(parent), 'cmdline').includes(id);
  });

/** The server's user may not signal the container's, and the image may have no `kill`. */
async function killFromHelper(engine: ContainerEngine, { id }: Container, group: string) {
  await ensureRelayImage(engine);
  const { Env, Mounts } = await describeNodeRuntime();
  const helper = await engine.api.createContainer({
    Image: relayImage,
    Entrypoint: [process.execPath, '--eval', `process.kill(-${group}, 'SIGKILL')`],
    Env,
    HostConfig: {
      Mounts,
      PidMode: `container:${id}`,
      NetworkMode: 'none',
      AutoRemove: true,
      ReadonlyRootfs: true,
      CapDrop: ['ALL'],
      CapAdd: ['KILL'],
      SecurityOpt: ['no-new-privileges', 'label=disable'],
    },
  });
  await helper.start().catch(() => helper.remove({ force: true }));
}
