import { inFile, type Mutant, withFocus } from './mutant.ts';

const updateMutant = withFocus('services');

const begin = 'machines/services/updates/begin.ts';
const fallback = 'machines/services/updates/fallback.ts';
const halt = 'machines/services/updates/halt.ts';
const monitor = 'machines/services/updates/monitor.ts';
const pacing = 'machines/services/updates/pacing.ts';
const target = 'machines/services/updates/rollback-target.ts';
const recovery = 'machines/services/scheduling/recovery.ts';

/** Mutants of update policies, rollbacks and the replacement of unhealthy instances. */
export const updateMutants: readonly Mutant[] = [
  updateMutant(
    'update: the next replica is replaced during the monitor period',
    inFile(pacing, 'untilMs > fleet.at.nowMs ? replica : []', 'untilMs < 0 ? replica : []'),
  ),
  updateMutant(
    'update: a failure does not halt it',
    inFile(monitor, "failureAction !== 'continue'", "failureAction === 'rollback'"),
  ),
  updateMutant(
    'update: a crash after the monitor period halts it',
    inFile(
      monitor,
      "  if (step.phase === 'monitored' && fleet.at.nowMs >= step.untilMs) return;\n",
      '',
    ),
  ),
  updateMutant(
    'update: a slow start without a health check halts it',
    inFile(monitor, 'const unreadyMinMs = 60_000;', 'const unreadyMinMs = 0;'),
  ),
  updateMutant(
    'update: serving replicas are replaced although it is paused',
    inFile(pacing, "'paused' && isServing", "'paused' && !isServing"),
  ),
  updateMutant(
    'update: an old replica restarts with the faulty version',
    inFile(fallback, 'isReplaced ? undefined', 'isReplaced || replica >= 0 ? undefined'),
  ),
  updateMutant(
    'update: a paused replica is downgraded on data of the new version',
    inFile(fallback, 'isReplaced ? undefined', 'isReplaced && replica < 0 ? undefined'),
  ),
  updateMutant(
    'update: an old version restarts with the volumes of the new one',
    inFile(fallback, '=== listVolumes(planned)', "!== ''"),
  ),
  updateMutant(
    'update: a dependent service proceeds after its dependency has failed',
    inFile(halt, 'services.includes(service)', 'services.length === service.length - 100'),
  ),
  updateMutant(
    'update: a failed rollback is rolled back',
    inFile(halt, "update.kind !== 'update' || ", ''),
  ),
  updateMutant(
    'update: a rollback publishes a port that is taken',
    inFile(halt, 'instanceof Aborted) return false;', 'instanceof Aborted) return true;'),
  ),
  updateMutant(
    'update: a failed release becomes the rollback target',
    inFile(target, 'isGood ? undefined', 'isGood || fleet.level > 0 ? undefined'),
  ),
  updateMutant(
    'update: a scale overwrites the rollback target',
    inFile(target, '|| isSameRelease(before, current)', '|| before.units.length > 0'),
  ),
  updateMutant(
    'update: a rollback undoes a scale of an earlier level',
    inFile(
      target,
      'isSameRelease(before, plan) ? undefined : before',
      'level < 0 ? undefined : before',
    ),
  ),
  updateMutant(
    'update: it is monitored below its feature level',
    inFile(
      begin,
      'fleet.level < featureLevels.updatePolicies',
      'fleet.level > featureLevels.updatePolicies',
    ),
  ),
  updateMutant(
    'update: messages are reworded below their feature level',
    inFile(
      'machines/services/wording.ts',
      '>= featureLevels.updatePolicies',
      '>= featureLevels.updatePolicies - 1',
    ),
  ),
  updateMutant(
    'update: an unhealthy instance that nothing restarts is stopped early',
    inFile(recovery, "  if (unit.restart === 'never') return unit.startMaxMs;\n", ''),
  ),
  updateMutant(
    'update: a database is stopped early while it initializes',
    inFile(recovery, 'volumes.length === 0', 'volumes.length >= 0'),
  ),
];
