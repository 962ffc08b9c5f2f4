import test from 'ava';
import { createSlownessSource } from '../../../src/server/lifecycle/slowness-conditions.ts';
import { replica, timings } from '../../consensus/fixtures.ts';

const view = { identity: replica().identity, timings, isOverloaded: true, syncMs: 600 };
const stat = 'nr_periods 100\nnr_throttled 80\n';
const hierarchies: Record<string, Record<string, string>> = {
  v1: {
    '/proc/self/cgroup': '5:cpuset:/\n4:cpu,cpuacct:/pod/server\n',
    '/sys/fs/cgroup/cpu/pod/cpu.cfs_quota_us': '10000\n',
    '/sys/fs/cgroup/cpu/pod/cpu.cfs_period_us': '100000\n',
    '/sys/fs/cgroup/cpu/pod/cpu.stat': stat,
    '/sys/fs/cgroup/cpu/pod/server/cpu.cfs_quota_us': '-1\n',
  },
  v2: {
    '/proc/self/cgroup': '0::/pod/server\n',
    '/sys/fs/cgroup/pod/cpu.max': '10000 100000\n',
    '/sys/fs/cgroup/pod/cpu.stat': stat,
    '/sys/fs/cgroup/pod/server/cpu.max': 'max 100000\n',
  },
};

for (const [version, files] of Object.entries(hierarchies)) {
  test(`an overloaded server names the CPU limit of a cgroup ${version} while it is throttled`, t => {
    let newStat = stat;
    const list = createSlownessSource(view, path => files[path]?.replace(stat, newStat) ?? '');
    const cause = 'n0 reaches its CPU limit of 0.1 cores 80 % of the time';
    t.deepEqual(list(), [{ code: 'cpuLimited', cause }]);
    newStat = 'nr_periods 200\nnr_throttled 81\n';
    t.deepEqual(list(), []);
  });
}

test('slow writes are blamed on the disk only if the process is not busy', t => {
  const list = (fields: object) => createSlownessSource({ ...view, ...fields }, () => '')();
  t.deepEqual(list({}), []);
  t.deepEqual(list({ isOverloaded: false, syncMs: 400 }), []);
  t.like(list({ isOverloaded: false })[0], { code: 'diskSlow', isAdvisory: false });
});

test('a slow disk stays reported while one of its syncs blocks the process', t => {
  const changingView = { ...view, isOverloaded: false };
  const list = createSlownessSource(changingView, () => '');
  list();
  changingView.isOverloaded = true;
  t.is(list()[0]?.code, 'diskSlow');
});
