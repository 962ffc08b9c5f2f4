import { TreeWeigher } from '../../common/collections/btree-weight.ts';
import type { ScheduleRecord } from './schedule.ts';

/**
 * Estimated fixed memory per schedule. It includes the names and a full run history, so that firing
 * a schedule never increases the estimate.
 */
const scheduleOverheadBytes = 1500;

export const scheduleWeigher = new TreeWeigher<ScheduleRecord>(
  ({ payload }) => scheduleOverheadBytes + payload.length,
);
