export {
  advanceDeparture,
  type Departure,
  type DepartureFacts,
  hasResumed,
  isLastServer,
  isOutOfLine,
  isOwnTurn,
  type Obstacle,
  retryPauseMs,
} from "./departure.js";
export { judgeHearsay } from "./hearsay.js";
export {
  isOverdue,
  type PeerProgress,
  type Place,
  placeOf,
  sighted,
  type Sighting,
  type Sightings,
  stands,
  TURN_LIMITS,
} from "./line.js";
export { advanceSettling, beginSettling, canCombine, type Outstanding, type Settling } from "./settling.js";
