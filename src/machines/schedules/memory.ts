import { TreeWeigher } from '../../common/collections/btree-weight.ts';
import type { ScheduleRecord } from './schedule.ts';

/** Includes the names and a full list of recent runs, so firing never grows a schedule. */
const scheduleOverheadBytes = 1500;

export const scheduleWeigher = new TreeWeigher<ScheduleRecord>(
  ({ payload }) => scheduleOverheadBytes + payload.length,
);
