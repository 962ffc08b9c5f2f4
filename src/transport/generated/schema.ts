// Generated from proto/ by "npm run generate".

export const schema: object = {
  "nested": {
    "gossipraft": {
      "nested": {
        "ServerToServer": {
          "methods": {
            "Heartbeat": {
              "requestType": "HeartbeatRequest",
              "requestStream": true,
              "responseType": "HeartbeatReply",
              "responseStream": true
            },
            "RequestVote": {
              "requestType": "RequestVoteRequest",
              "responseType": "RequestVoteReply"
            },
            "PullEntries": {
              "requestType": "PullEntriesRequest",
              "requestStream": true,
              "responseType": "PullEntriesReply",
              "responseStream": true
            },
            "FetchSnapshot": {
              "requestType": "FetchSnapshotRequest",
              "responseType": "FetchSnapshotReply",
              "responseStream": true
            },
            "UpdatePosition": {
              "requestType": "UpdatePositionRequest",
              "requestStream": true,
              "responseType": "UpdatePositionReply",
              "responseStream": true
            }
          }
        },
        "HeartbeatRequest": {
          "fields": {
            "envelope": {
              "type": "Envelope",
              "id": 1
            },
            "probeMs": {
              "type": "double",
              "id": 2
            }
          }
        },
        "HeartbeatReply": {
          "oneofs": {
            "_staleMs": {
              "oneof": [
                "staleMs"
              ]
            }
          },
          "fields": {
            "envelope": {
              "type": "Envelope",
              "id": 1
            },
            "probeMs": {
              "type": "double",
              "id": 2
            },
            "staleMs": {
              "type": "double",
              "id": 3,
              "options": {
                "proto3_optional": true
              }
            },
            "upTo": {
              "type": "Position",
              "id": 4
            }
          }
        },
        "RequestVoteRequest": {
          "fields": {
            "envelope": {
              "type": "Envelope",
              "id": 1
            }
          }
        },
        "RequestVoteReply": {
          "fields": {
            "envelope": {
              "type": "Envelope",
              "id": 1
            }
          }
        },
        "Entry": {
          "fields": {
            "index": {
              "type": "uint64",
              "id": 1
            },
            "term": {
              "type": "uint64",
              "id": 2
            },
            "wallMs": {
              "type": "uint64",
              "id": 3
            },
            "kind": {
              "type": "EntryKind",
              "id": 4
            },
            "payload": {
              "type": "bytes",
              "id": 5
            }
          }
        },
        "EntryKind": {
          "values": {
            "ENTRY_KIND_UNSPECIFIED": 0,
            "ENTRY_KIND_NOOP": 1,
            "ENTRY_KIND_COMMAND": 2
          }
        },
        "PullEntriesRequest": {
          "fields": {
            "envelope": {
              "type": "Envelope",
              "id": 1
            },
            "pullId": {
              "type": "uint64",
              "id": 2
            },
            "prev": {
              "type": "Position",
              "id": 3
            },
            "logGeneration": {
              "type": "uint64",
              "id": 4
            },
            "consumedBytes": {
              "type": "uint64",
              "id": 5
            },
            "windowBytes": {
              "type": "uint64",
              "id": 6
            }
          }
        },
        "PullEntriesReply": {
          "oneofs": {
            "reply": {
              "oneof": [
                "batch",
                "refused"
              ]
            }
          },
          "fields": {
            "envelope": {
              "type": "Envelope",
              "id": 1
            },
            "batch": {
              "type": "PullBatch",
              "id": 2
            },
            "refused": {
              "type": "PullRefused",
              "id": 3
            }
          }
        },
        "PullBatch": {
          "fields": {
            "pullId": {
              "type": "uint64",
              "id": 1
            },
            "prev": {
              "type": "Position",
              "id": 2
            },
            "entries": {
              "rule": "repeated",
              "type": "Entry",
              "id": 3
            },
            "sourceLast": {
              "type": "Position",
              "id": 4
            },
            "path": {
              "rule": "repeated",
              "type": "string",
              "id": 5
            },
            "piece": {
              "type": "Piece",
              "id": 6
            }
          }
        },
        "PullRefusedReason": {
          "values": {
            "PULL_REFUSED_REASON_UNSPECIFIED": 0,
            "PULL_REFUSED_REASON_DIVERGED": 1,
            "PULL_REFUSED_REASON_TOO_OLD": 2,
            "PULL_REFUSED_REASON_NOT_SERVING": 3,
            "PULL_REFUSED_REASON_TRUNCATED": 4
          }
        },
        "PullRefused": {
          "fields": {
            "pullId": {
              "type": "uint64",
              "id": 1
            },
            "prev": {
              "type": "Position",
              "id": 2
            },
            "logGeneration": {
              "type": "uint64",
              "id": 3
            },
            "reason": {
              "type": "PullRefusedReason",
              "id": 4
            },
            "sourceLast": {
              "type": "Position",
              "id": 5
            },
            "hint": {
              "type": "Position",
              "id": 6
            }
          }
        },
        "FetchSnapshotRequest": {
          "fields": {
            "envelope": {
              "type": "Envelope",
              "id": 1
            },
            "position": {
              "type": "Position",
              "id": 3
            },
            "offset": {
              "type": "uint64",
              "id": 4
            },
            "afterSeq": {
              "type": "uint64",
              "id": 5
            },
            "throughSeq": {
              "type": "uint64",
              "id": 6
            },
            "takesParts": {
              "type": "bool",
              "id": 7
            }
          }
        },
        "FetchSnapshotReply": {
          "oneofs": {
            "part": {
              "oneof": [
                "header",
                "data",
                "batch",
                "isComplete"
              ]
            }
          },
          "fields": {
            "header": {
              "type": "SnapshotHeader",
              "id": 1
            },
            "data": {
              "type": "bytes",
              "id": 2
            },
            "batch": {
              "type": "PostedBatch",
              "id": 3
            },
            "isComplete": {
              "type": "bool",
              "id": 4
            },
            "piece": {
              "type": "Piece",
              "id": 5
            }
          }
        },
        "SnapshotHeader": {
          "fields": {
            "position": {
              "type": "Position",
              "id": 1
            },
            "sizeBytes": {
              "type": "uint64",
              "id": 2
            },
            "offset": {
              "type": "uint64",
              "id": 3
            }
          }
        },
        "UpdatePositionRequest": {
          "fields": {
            "envelope": {
              "type": "Envelope",
              "id": 1
            },
            "oneWay": {
              "type": "bool",
              "id": 2
            }
          }
        },
        "UpdatePositionReply": {
          "fields": {
            "envelope": {
              "type": "Envelope",
              "id": 1
            }
          }
        },
        "Position": {
          "fields": {
            "term": {
              "type": "uint64",
              "id": 1
            },
            "index": {
              "type": "uint64",
              "id": 2
            }
          }
        },
        "Piece": {
          "fields": {
            "offset": {
              "type": "uint64",
              "id": 1
            },
            "totalBytes": {
              "type": "uint64",
              "id": 2
            }
          }
        },
        "ConfigId": {
          "fields": {
            "term": {
              "type": "uint64",
              "id": 1
            },
            "version": {
              "type": "uint64",
              "id": 2
            }
          }
        },
        "Member": {
          "oneofs": {
            "_directoryId": {
              "oneof": [
                "directoryId"
              ]
            }
          },
          "fields": {
            "id": {
              "type": "string",
              "id": 1
            },
            "directoryId": {
              "type": "string",
              "id": 2,
              "options": {
                "proto3_optional": true
              }
            },
            "isVoter": {
              "type": "bool",
              "id": 3
            },
            "address": {
              "type": "string",
              "id": 4
            },
            "isLeaving": {
              "type": "bool",
              "id": 5
            },
            "hasMoved": {
              "type": "bool",
              "id": 6
            },
            "staysNonVoter": {
              "type": "bool",
              "id": 7
            }
          }
        },
        "Config": {
          "oneofs": {
            "_clusterId": {
              "oneof": [
                "clusterId"
              ]
            }
          },
          "fields": {
            "id": {
              "type": "ConfigId",
              "id": 1
            },
            "members": {
              "rule": "repeated",
              "type": "Member",
              "id": 2
            },
            "clusterId": {
              "type": "string",
              "id": 3,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "Role": {
          "values": {
            "ROLE_UNSPECIFIED": 0,
            "ROLE_FRESH": 1,
            "ROLE_FOLLOWER": 2,
            "ROLE_PRE_CANDIDATE": 3,
            "ROLE_CANDIDATE": 4,
            "ROLE_LEADER": 5
          }
        },
        "Round": {
          "fields": {
            "term": {
              "type": "uint64",
              "id": 1
            },
            "round": {
              "type": "uint64",
              "id": 2
            }
          }
        },
        "Timing": {
          "fields": {
            "heartbeatIntervalMs": {
              "type": "double",
              "id": 1
            },
            "electionTimeoutMs": {
              "type": "double",
              "id": 2
            },
            "leaseMs": {
              "type": "double",
              "id": 3
            }
          }
        },
        "Fact": {
          "oneofs": {
            "_leader": {
              "oneof": [
                "leader"
              ]
            },
            "_vote": {
              "oneof": [
                "vote"
              ]
            },
            "_support": {
              "oneof": [
                "support"
              ]
            },
            "_source": {
              "oneof": [
                "source"
              ]
            },
            "_sponsor": {
              "oneof": [
                "sponsor"
              ]
            },
            "_membersHash": {
              "oneof": [
                "membersHash"
              ]
            },
            "_transferee": {
              "oneof": [
                "transferee"
              ]
            },
            "_note": {
              "oneof": [
                "note"
              ]
            },
            "_machines": {
              "oneof": [
                "machines"
              ]
            },
            "_machineNote": {
              "oneof": [
                "machineNote"
              ]
            },
            "_cutoffPuller": {
              "oneof": [
                "cutoffPuller"
              ]
            }
          },
          "fields": {
            "owner": {
              "type": "string",
              "id": 1
            },
            "directoryId": {
              "type": "string",
              "id": 2
            },
            "incarnation": {
              "type": "uint64",
              "id": 3
            },
            "sequence": {
              "type": "uint64",
              "id": 4
            },
            "term": {
              "type": "uint64",
              "id": 5
            },
            "role": {
              "type": "Role",
              "id": 6
            },
            "leader": {
              "type": "string",
              "id": 7,
              "options": {
                "proto3_optional": true
              }
            },
            "vote": {
              "type": "string",
              "id": 8,
              "options": {
                "proto3_optional": true
              }
            },
            "support": {
              "type": "string",
              "id": 9,
              "options": {
                "proto3_optional": true
              }
            },
            "seen": {
              "type": "Round",
              "id": 10
            },
            "seenAgeMs": {
              "type": "double",
              "id": 11
            },
            "durable": {
              "type": "Position",
              "id": 12
            },
            "last": {
              "type": "Position",
              "id": 13
            },
            "commit": {
              "type": "Position",
              "id": 14
            },
            "applied": {
              "type": "uint64",
              "id": 15
            },
            "firstIndex": {
              "type": "uint64",
              "id": 16
            },
            "logGeneration": {
              "type": "uint64",
              "id": 17
            },
            "configId": {
              "type": "ConfigId",
              "id": 18
            },
            "source": {
              "type": "string",
              "id": 19,
              "options": {
                "proto3_optional": true
              }
            },
            "depth": {
              "type": "uint32",
              "id": 20
            },
            "pullerCount": {
              "type": "uint32",
              "id": 21
            },
            "isDiskStalled": {
              "type": "bool",
              "id": 22
            },
            "sponsor": {
              "type": "string",
              "id": 23,
              "options": {
                "proto3_optional": true
              }
            },
            "membersHash": {
              "type": "string",
              "id": 24,
              "options": {
                "proto3_optional": true
              }
            },
            "olderLeaseMs": {
              "type": "double",
              "id": 25
            },
            "transferee": {
              "type": "string",
              "id": 26,
              "options": {
                "proto3_optional": true
              }
            },
            "isTransferee": {
              "type": "bool",
              "id": 27
            },
            "seenLeaseMs": {
              "type": "double",
              "id": 28
            },
            "timing": {
              "type": "Timing",
              "id": 29
            },
            "isRecovering": {
              "type": "bool",
              "id": 30
            },
            "commandLevel": {
              "type": "uint64",
              "id": 31
            },
            "note": {
              "type": "bytes",
              "id": 32,
              "options": {
                "proto3_optional": true
              }
            },
            "memoryBudgetBytes": {
              "type": "uint64",
              "id": 33
            },
            "machines": {
              "type": "bytes",
              "id": 34,
              "options": {
                "proto3_optional": true
              }
            },
            "machineNote": {
              "type": "bytes",
              "id": 35,
              "options": {
                "proto3_optional": true
              }
            },
            "cutoffPuller": {
              "type": "string",
              "id": 36,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "GossipEntry": {
          "fields": {
            "fact": {
              "type": "bytes",
              "id": 1
            },
            "ageMs": {
              "type": "double",
              "id": 2
            }
          }
        },
        "DigestEntry": {
          "fields": {
            "owner": {
              "type": "string",
              "id": 1
            },
            "incarnation": {
              "type": "uint64",
              "id": 2
            },
            "sequence": {
              "type": "uint64",
              "id": 3
            }
          }
        },
        "Envelope": {
          "oneofs": {
            "_clusterId": {
              "oneof": [
                "clusterId"
              ]
            }
          },
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1,
              "options": {
                "proto3_optional": true
              }
            },
            "from": {
              "type": "string",
              "id": 2
            },
            "fromDirectoryId": {
              "type": "string",
              "id": 3
            },
            "to": {
              "type": "string",
              "id": 4
            },
            "term": {
              "type": "uint64",
              "id": 5
            },
            "facts": {
              "rule": "repeated",
              "type": "GossipEntry",
              "id": 6
            },
            "digest": {
              "rule": "repeated",
              "type": "DigestEntry",
              "id": 7
            },
            "hasDigest": {
              "type": "bool",
              "id": 8
            },
            "config": {
              "type": "Config",
              "id": 9
            },
            "clusterName": {
              "type": "string",
              "id": 10
            }
          }
        },
        "PostedBatch": {
          "fields": {
            "index": {
              "type": "uint64",
              "id": 1
            },
            "term": {
              "type": "uint64",
              "id": 2
            },
            "wallMs": {
              "type": "uint64",
              "id": 3
            },
            "firstSeq": {
              "type": "uint64",
              "id": 4
            },
            "count": {
              "type": "uint64",
              "id": 5
            },
            "data": {
              "type": "bytes",
              "id": 6
            }
          }
        },
        "ClientToServer": {
          "methods": {
            "OpenSession": {
              "requestType": "OpenSessionRequest",
              "responseType": "OpenSessionReply"
            },
            "PutEntries": {
              "requestType": "PutEntriesRequest",
              "requestStream": true,
              "responseType": "PutEntriesReply",
              "responseStream": true
            },
            "AckEntries": {
              "requestType": "AckEntriesRequest",
              "responseType": "AckEntriesReply",
              "responseStream": true
            },
            "Query": {
              "requestType": "QueryRequest",
              "responseType": "QueryReply"
            },
            "Queries": {
              "requestType": "QueriesRequest",
              "requestStream": true,
              "responseType": "QueriesReply",
              "responseStream": true
            },
            "Watch": {
              "requestType": "WatchRequest",
              "responseType": "WatchReply",
              "responseStream": true
            },
            "Work": {
              "requestType": "WorkRequest",
              "requestStream": true,
              "responseType": "WorkReply",
              "responseStream": true
            },
            "TransferLeadership": {
              "requestType": "TransferLeadershipRequest",
              "responseType": "TransferLeadershipReply"
            },
            "ChangeMembers": {
              "requestType": "ChangeMembersRequest",
              "responseType": "ChangeMembersReply"
            },
            "Backup": {
              "requestType": "BackupRequest",
              "responseType": "BackupReply",
              "responseStream": true
            },
            "DescribeServer": {
              "requestType": "DescribeServerRequest",
              "responseType": "DescribeServerReply"
            },
            "Authorize": {
              "requestType": "AuthorizeRequest",
              "responseType": "AuthorizeReply"
            }
          }
        },
        "Refusal": {
          "values": {
            "REFUSAL_UNSPECIFIED": 0,
            "REFUSAL_NOT_LEADER": 1,
            "REFUSAL_OVERLOADED": 2,
            "REFUSAL_WRONG_CLUSTER": 3,
            "REFUSAL_INVALID": 4,
            "REFUSAL_TRANSFERRING": 5,
            "REFUSAL_TOO_STALE": 6,
            "REFUSAL_FORGOTTEN": 7,
            "REFUSAL_FUTURE": 8,
            "REFUSAL_UNSAFE": 9,
            "REFUSAL_IDEMPOTENCY_FULL": 30,
            "REFUSAL_TOO_LARGE": 32,
            "REFUSAL_LEVEL": 31,
            "REFUSAL_NO_TRANSFER": 20,
            "REFUSAL_EMPTYING": 33,
            "REFUSAL_DISK_FULL": 21,
            "REFUSAL_UNREADABLE": 22,
            "REFUSAL_INTERNAL": 40,
            "REFUSAL_UNAUTHENTICATED": 50,
            "REFUSAL_PERMISSION_DENIED": 51,
            "REFUSAL_UNVERIFIED": 52
          }
        },
        "Refused": {
          "oneofs": {
            "_leader": {
              "oneof": [
                "leader"
              ]
            },
            "_clusterId": {
              "oneof": [
                "clusterId"
              ]
            },
            "_oldest": {
              "oneof": [
                "oldest"
              ]
            }
          },
          "fields": {
            "reason": {
              "type": "Refusal",
              "id": 1
            },
            "leader": {
              "type": "string",
              "id": 2,
              "options": {
                "proto3_optional": true
              }
            },
            "retryAfterMs": {
              "type": "uint32",
              "id": 3
            },
            "detail": {
              "type": "string",
              "id": 4
            },
            "transactions": {
              "rule": "repeated",
              "type": "uint32",
              "id": 30
            },
            "violations": {
              "rule": "repeated",
              "type": "string",
              "id": 40
            },
            "clusterId": {
              "type": "string",
              "id": 5,
              "options": {
                "proto3_optional": true
              }
            },
            "oldest": {
              "type": "uint64",
              "id": 33,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "OpenSessionRequest": {
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "nonce": {
              "type": "string",
              "id": 2
            }
          }
        },
        "OpenSessionReply": {
          "oneofs": {
            "reply": {
              "oneof": [
                "sessionId",
                "refused"
              ]
            }
          },
          "fields": {
            "sessionId": {
              "type": "uint64",
              "id": 1
            },
            "refused": {
              "type": "Refused",
              "id": 2
            }
          }
        },
        "PutEntriesRequest": {
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "requestId": {
              "type": "uint64",
              "id": 2
            },
            "commands": {
              "rule": "repeated",
              "type": "bytes",
              "id": 3
            },
            "piece": {
              "type": "Piece",
              "id": 4
            },
            "refusalsOnly": {
              "type": "bool",
              "id": 5
            },
            "tokens": {
              "rule": "repeated",
              "type": "string",
              "id": 6
            },
            "tokenIndexes": {
              "rule": "repeated",
              "type": "uint32",
              "id": 7
            }
          }
        },
        "PutEntriesReply": {
          "oneofs": {
            "reply": {
              "oneof": [
                "accepted",
                "refused"
              ]
            }
          },
          "fields": {
            "requestId": {
              "type": "uint64",
              "id": 1
            },
            "accepted": {
              "type": "Position",
              "id": 2
            },
            "refused": {
              "type": "Refused",
              "id": 3
            }
          }
        },
        "AckEntriesRequest": {
          "oneofs": {
            "_door": {
              "oneof": [
                "door"
              ]
            }
          },
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "sessionId": {
              "type": "uint64",
              "id": 2
            },
            "door": {
              "type": "Door",
              "id": 3,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "Door": {
          "oneofs": {
            "_server": {
              "oneof": [
                "server"
              ]
            }
          },
          "fields": {
            "url": {
              "type": "string",
              "id": 1
            },
            "server": {
              "type": "string",
              "id": 2,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "Ack": {
          "fields": {
            "sequence": {
              "type": "uint64",
              "id": 1
            },
            "position": {
              "type": "Position",
              "id": 2
            },
            "result": {
              "type": "bytes",
              "id": 3
            }
          }
        },
        "AckEntriesReply": {
          "fields": {
            "acks": {
              "rule": "repeated",
              "type": "Ack",
              "id": 1
            },
            "ended": {
              "type": "Refused",
              "id": 2
            }
          }
        },
        "ServerView": {
          "oneofs": {
            "_leader": {
              "oneof": [
                "leader"
              ]
            }
          },
          "fields": {
            "server": {
              "type": "string",
              "id": 1
            },
            "term": {
              "type": "uint64",
              "id": 2
            },
            "leader": {
              "type": "string",
              "id": 3,
              "options": {
                "proto3_optional": true
              }
            },
            "appliedIndex": {
              "type": "uint64",
              "id": 4
            },
            "knownCommitIndex": {
              "type": "uint64",
              "id": 5
            }
          }
        },
        "Consistency": {
          "values": {
            "CONSISTENCY_LEASE": 0,
            "CONSISTENCY_QUORUM": 1,
            "CONSISTENCY_BOUNDED": 2,
            "CONSISTENCY_LOCAL": 3
          }
        },
        "QueryRequest": {
          "oneofs": {
            "_token": {
              "oneof": [
                "token"
              ]
            }
          },
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "token": {
              "type": "string",
              "id": 14,
              "options": {
                "proto3_optional": true
              }
            },
            "name": {
              "type": "string",
              "id": 2
            },
            "fields": {
              "type": "bytes",
              "id": 3
            },
            "consistency": {
              "type": "Consistency",
              "id": 4
            },
            "maxStalenessMs": {
              "type": "double",
              "id": 5
            },
            "minIndex": {
              "type": "uint64",
              "id": 6
            }
          }
        },
        "QueryReply": {
          "oneofs": {
            "reply": {
              "oneof": [
                "answer",
                "refused"
              ]
            }
          },
          "fields": {
            "answer": {
              "type": "Answer",
              "id": 1
            },
            "refused": {
              "type": "Refused",
              "id": 2
            }
          },
          "nested": {
            "Answer": {
              "oneofs": {
                "_leaseRemainingMs": {
                  "oneof": [
                    "leaseRemainingMs"
                  ]
                },
                "_staleMs": {
                  "oneof": [
                    "staleMs"
                  ]
                }
              },
              "fields": {
                "fields": {
                  "type": "bytes",
                  "id": 1
                },
                "view": {
                  "type": "ServerView",
                  "id": 2
                },
                "consistency": {
                  "type": "Consistency",
                  "id": 3
                },
                "leaseRemainingMs": {
                  "type": "double",
                  "id": 4,
                  "options": {
                    "proto3_optional": true
                  }
                },
                "staleMs": {
                  "type": "double",
                  "id": 5,
                  "options": {
                    "proto3_optional": true
                  }
                }
              }
            }
          }
        },
        "QueriesRequest": {
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "queries": {
              "rule": "repeated",
              "type": "NumberedQuery",
              "id": 2
            }
          }
        },
        "NumberedQuery": {
          "fields": {
            "id": {
              "type": "uint64",
              "id": 1
            },
            "leftMs": {
              "type": "double",
              "id": 2
            },
            "query": {
              "type": "QueryRequest",
              "id": 3
            }
          }
        },
        "QueriesReply": {
          "fields": {
            "replies": {
              "rule": "repeated",
              "type": "NumberedReply",
              "id": 1
            }
          }
        },
        "NumberedReply": {
          "oneofs": {
            "_failure": {
              "oneof": [
                "failure"
              ]
            }
          },
          "fields": {
            "id": {
              "type": "uint64",
              "id": 1
            },
            "reply": {
              "type": "QueryReply",
              "id": 2
            },
            "failure": {
              "type": "string",
              "id": 3,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "WatchRequest": {
          "oneofs": {
            "_token": {
              "oneof": [
                "token"
              ]
            },
            "_after": {
              "oneof": [
                "after"
              ]
            }
          },
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "token": {
              "type": "string",
              "id": 14,
              "options": {
                "proto3_optional": true
              }
            },
            "machine": {
              "type": "string",
              "id": 2
            },
            "filter": {
              "type": "bytes",
              "id": 3
            },
            "after": {
              "type": "uint64",
              "id": 4,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "WatchReply": {
          "fields": {
            "changes": {
              "rule": "repeated",
              "type": "bytes",
              "id": 1
            },
            "through": {
              "type": "uint64",
              "id": 2
            },
            "ended": {
              "type": "Refused",
              "id": 3
            }
          }
        },
        "WorkRequest": {
          "oneofs": {
            "_token": {
              "oneof": [
                "token"
              ]
            },
            "word": {
              "oneof": [
                "want",
                "settle"
              ]
            }
          },
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "token": {
              "type": "string",
              "id": 14,
              "options": {
                "proto3_optional": true
              }
            },
            "want": {
              "type": "bytes",
              "id": 2
            },
            "settle": {
              "type": "string",
              "id": 3
            },
            "settleFollows": {
              "type": "bool",
              "id": 5
            }
          },
          "reserved": [
            [
              4,
              4
            ]
          ]
        },
        "WorkReply": {
          "oneofs": {
            "_jobs": {
              "oneof": [
                "jobs"
              ]
            }
          },
          "fields": {
            "id": {
              "type": "string",
              "id": 1
            },
            "jobs": {
              "type": "bytes",
              "id": 2,
              "options": {
                "proto3_optional": true
              }
            },
            "ended": {
              "type": "Refused",
              "id": 3
            },
            "refused": {
              "type": "Refused",
              "id": 4
            }
          }
        },
        "TransferLeadershipRequest": {
          "oneofs": {
            "_token": {
              "oneof": [
                "token"
              ]
            },
            "_to": {
              "oneof": [
                "to"
              ]
            }
          },
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "token": {
              "type": "string",
              "id": 14,
              "options": {
                "proto3_optional": true
              }
            },
            "to": {
              "type": "string",
              "id": 2,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "TransferLeadershipReply": {
          "oneofs": {
            "reply": {
              "oneof": [
                "isDone",
                "refused"
              ]
            }
          },
          "fields": {
            "isDone": {
              "type": "bool",
              "id": 1
            },
            "refused": {
              "type": "Refused",
              "id": 2
            }
          }
        },
        "MemberChange": {
          "oneofs": {
            "change": {
              "oneof": [
                "putAddress",
                "remove",
                "replaceDirectoryId",
                "setVoter"
              ]
            }
          },
          "fields": {
            "id": {
              "type": "string",
              "id": 1
            },
            "putAddress": {
              "type": "string",
              "id": 2
            },
            "remove": {
              "type": "bool",
              "id": 3
            },
            "replaceDirectoryId": {
              "type": "string",
              "id": 4
            },
            "setVoter": {
              "type": "bool",
              "id": 5
            }
          }
        },
        "ChangeMembersRequest": {
          "oneofs": {
            "_token": {
              "oneof": [
                "token"
              ]
            }
          },
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "token": {
              "type": "string",
              "id": 14,
              "options": {
                "proto3_optional": true
              }
            },
            "changes": {
              "rule": "repeated",
              "type": "MemberChange",
              "id": 2
            }
          }
        },
        "ChangeMembersReply": {
          "oneofs": {
            "reply": {
              "oneof": [
                "isAccepted",
                "refused"
              ]
            }
          },
          "fields": {
            "isAccepted": {
              "type": "bool",
              "id": 1
            },
            "refused": {
              "type": "Refused",
              "id": 2
            }
          }
        },
        "BackupRequest": {
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "range": {
              "type": "BackupRange",
              "id": 2
            }
          }
        },
        "BackupRange": {
          "fields": {
            "fromSeq": {
              "type": "uint64",
              "id": 1
            },
            "throughSeq": {
              "type": "uint64",
              "id": 2
            },
            "appliedIndex": {
              "type": "uint64",
              "id": 3
            }
          }
        },
        "BackupReply": {
          "oneofs": {
            "part": {
              "oneof": [
                "header",
                "refused",
                "piece",
                "end"
              ]
            }
          },
          "fields": {
            "header": {
              "type": "BackupHeader",
              "id": 1
            },
            "refused": {
              "type": "Refused",
              "id": 5
            },
            "piece": {
              "type": "BackupPiece",
              "id": 6
            },
            "end": {
              "type": "BackupEnd",
              "id": 7
            }
          },
          "reserved": [
            [
              2,
              2
            ],
            [
              3,
              3
            ],
            [
              4,
              4
            ]
          ]
        },
        "BackupHeader": {
          "oneofs": {
            "_clusterId": {
              "oneof": [
                "clusterId"
              ]
            }
          },
          "fields": {
            "position": {
              "type": "Position",
              "id": 1
            },
            "keys": {
              "type": "uint64",
              "id": 2
            },
            "firstSeq": {
              "type": "uint64",
              "id": 3
            },
            "lastSeq": {
              "type": "uint64",
              "id": 4
            },
            "clusterId": {
              "type": "string",
              "id": 5,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "BackupKind": {
          "values": {
            "BACKUP_KIND_UNSPECIFIED": 0,
            "BACKUP_KIND_RECORD": 1,
            "BACKUP_KIND_BATCH": 2
          }
        },
        "BackupPiece": {
          "fields": {
            "kind": {
              "type": "BackupKind",
              "id": 1
            },
            "item": {
              "type": "uint64",
              "id": 2
            },
            "offset": {
              "type": "uint64",
              "id": 3
            },
            "sizeBytes": {
              "type": "uint64",
              "id": 4
            },
            "data": {
              "type": "bytes",
              "id": 5
            }
          }
        },
        "BackupEnd": {
          "fields": {
            "totals": {
              "type": "BackupTotals",
              "id": 1
            },
            "gap": {
              "type": "string",
              "id": 2
            }
          }
        },
        "BackupTotals": {
          "fields": {
            "records": {
              "type": "uint64",
              "id": 1
            },
            "keys": {
              "type": "uint64",
              "id": 2
            },
            "batches": {
              "type": "uint64",
              "id": 3
            },
            "objects": {
              "type": "uint64",
              "id": 4
            },
            "bytes": {
              "type": "uint64",
              "id": 5
            },
            "firstSeq": {
              "type": "uint64",
              "id": 6
            },
            "lastSeq": {
              "type": "uint64",
              "id": 7
            },
            "checksum": {
              "type": "uint32",
              "id": 8
            }
          }
        },
        "AuthorizeRequest": {
          "oneofs": {
            "_token": {
              "oneof": [
                "token"
              ]
            }
          },
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "token": {
              "type": "string",
              "id": 14,
              "options": {
                "proto3_optional": true
              }
            },
            "permission": {
              "type": "string",
              "id": 2
            }
          }
        },
        "AuthorizeReply": {
          "fields": {
            "refused": {
              "type": "Refused",
              "id": 2
            }
          }
        },
        "DescribeServerRequest": {
          "oneofs": {
            "_token": {
              "oneof": [
                "token"
              ]
            }
          },
          "fields": {
            "clusterId": {
              "type": "string",
              "id": 1
            },
            "clusterName": {
              "type": "string",
              "id": 15
            },
            "token": {
              "type": "string",
              "id": 14,
              "options": {
                "proto3_optional": true
              }
            },
            "wantsQueues": {
              "type": "bool",
              "id": 2
            },
            "isBrief": {
              "type": "bool",
              "id": 3
            },
            "leadsWithinMs": {
              "type": "uint32",
              "id": 4
            },
            "tracedIndex": {
              "type": "uint64",
              "id": 20
            },
            "wantsDiagnostics": {
              "type": "bool",
              "id": 10
            }
          }
        },
        "DescribeServerReply": {
          "oneofs": {
            "reply": {
              "oneof": [
                "description",
                "refused"
              ]
            }
          },
          "fields": {
            "description": {
              "type": "Description",
              "id": 1
            },
            "refused": {
              "type": "Refused",
              "id": 2
            }
          }
        },
        "Description": {
          "oneofs": {
            "_leader": {
              "oneof": [
                "leader"
              ]
            },
            "_leadsTerm": {
              "oneof": [
                "leadsTerm"
              ]
            },
            "_upgradeOutage": {
              "oneof": [
                "upgradeOutage"
              ]
            }
          },
          "fields": {
            "server": {
              "type": "string",
              "id": 1
            },
            "leader": {
              "type": "string",
              "id": 2,
              "options": {
                "proto3_optional": true
              }
            },
            "config": {
              "type": "Config",
              "id": 3
            },
            "facts": {
              "rule": "repeated",
              "type": "GossipEntry",
              "id": 4
            },
            "connectedPeers": {
              "rule": "repeated",
              "type": "string",
              "id": 5
            },
            "startedAtWallMs": {
              "type": "uint64",
              "id": 6
            },
            "counters": {
              "type": "Counters",
              "id": 7
            },
            "leaseRemainingMs": {
              "type": "double",
              "id": 8
            },
            "foreigners": {
              "rule": "repeated",
              "type": "Foreigner",
              "id": 9
            },
            "openChanges": {
              "rule": "repeated",
              "type": "string",
              "id": 20
            },
            "isRecovering": {
              "type": "bool",
              "id": 21
            },
            "damagedFiles": {
              "rule": "repeated",
              "type": "string",
              "id": 22
            },
            "isDiskFull": {
              "type": "bool",
              "id": 23
            },
            "version": {
              "type": "string",
              "id": 24
            },
            "commandLevel": {
              "type": "uint64",
              "id": 25
            },
            "figures": {
              "rule": "repeated",
              "type": "Figure",
              "id": 26
            },
            "callers": {
              "rule": "repeated",
              "type": "Caller",
              "id": 27
            },
            "queues": {
              "rule": "repeated",
              "type": "QueueActivity",
              "id": 28
            },
            "staleJobTokens": {
              "type": "uint64",
              "id": 29
            },
            "leadsTerm": {
              "type": "uint64",
              "id": 30,
              "options": {
                "proto3_optional": true
              }
            },
            "upgradeOutage": {
              "type": "string",
              "id": 40,
              "options": {
                "proto3_optional": true
              }
            },
            "omittedQueues": {
              "type": "uint32",
              "id": 41
            },
            "security": {
              "type": "SecurityStatus",
              "id": 50
            },
            "machineProblems": {
              "rule": "repeated",
              "type": "string",
              "id": 60
            },
            "telemetry": {
              "type": "Telemetry",
              "id": 80
            },
            "diagnostics": {
              "type": "Diagnostics",
              "id": 90
            }
          }
        },
        "Diagnostics": {
          "fields": {
            "receivedAtWallMs": {
              "type": "double",
              "id": 1
            },
            "tookMs": {
              "type": "double",
              "id": 2
            },
            "disk": {
              "type": "DiskProbe",
              "id": 3
            },
            "brokenLinks": {
              "rule": "repeated",
              "type": "BrokenLink",
              "id": 4
            },
            "settings": {
              "type": "SettingsProbe",
              "id": 5
            },
            "checkedPeers": {
              "rule": "repeated",
              "type": "string",
              "id": 6
            }
          }
        },
        "DiskProbe": {
          "fields": {
            "syncMs": {
              "type": "double",
              "id": 1
            },
            "freeBytes": {
              "type": "double",
              "id": 2
            },
            "totalBytes": {
              "type": "double",
              "id": 3
            },
            "error": {
              "type": "string",
              "id": 4
            }
          }
        },
        "BrokenLink": {
          "fields": {
            "peer": {
              "type": "string",
              "id": 1
            },
            "address": {
              "type": "string",
              "id": 2
            },
            "tcp": {
              "type": "string",
              "id": 3
            }
          }
        },
        "SettingsProbe": {
          "fields": {
            "values": {
              "keyType": "string",
              "type": "string",
              "id": 1
            },
            "listedServers": {
              "rule": "repeated",
              "type": "string",
              "id": 2
            },
            "awaitingRestart": {
              "rule": "repeated",
              "type": "string",
              "id": 3
            },
            "fileError": {
              "type": "string",
              "id": 4
            },
            "listedNonVoters": {
              "rule": "repeated",
              "type": "string",
              "id": 5
            }
          }
        },
        "Telemetry": {
          "fields": {
            "diskSync": {
              "type": "Durations",
              "id": 1
            },
            "replication": {
              "keyType": "string",
              "type": "Durations",
              "id": 2
            },
            "commit": {
              "type": "Durations",
              "id": 3
            },
            "apply": {
              "type": "Durations",
              "id": 4
            },
            "writes": {
              "type": "uint64",
              "id": 5
            },
            "leaders": {
              "rule": "repeated",
              "type": "Leadership",
              "id": 6
            },
            "syncReason": {
              "type": "string",
              "id": 7
            },
            "links": {
              "rule": "repeated",
              "type": "PeerLink",
              "id": 8
            },
            "tracedEntry": {
              "type": "EntryTimes",
              "id": 9
            }
          }
        },
        "Leadership": {
          "fields": {
            "term": {
              "type": "uint64",
              "id": 1
            },
            "leader": {
              "type": "string",
              "id": 2
            },
            "sinceWallMs": {
              "type": "uint64",
              "id": 3
            }
          }
        },
        "PeerLink": {
          "fields": {
            "peer": {
              "type": "string",
              "id": 1
            },
            "factAgeMs": {
              "type": "double",
              "id": 2
            },
            "isUp": {
              "type": "bool",
              "id": 3
            },
            "roundTripMs": {
              "type": "double",
              "id": 4
            },
            "isUnprobed": {
              "type": "bool",
              "id": 5
            }
          }
        },
        "EntryTimes": {
          "fields": {
            "durableMs": {
              "type": "double",
              "id": 1
            },
            "committedMs": {
              "type": "double",
              "id": 2
            },
            "appliedMs": {
              "type": "double",
              "id": 3
            }
          }
        },
        "SecurityStatus": {
          "fields": {
            "mode": {
              "type": "string",
              "id": 1
            },
            "certificate": {
              "type": "CertificateSummary",
              "id": 2
            },
            "rootFingerprint": {
              "type": "string",
              "id": 3
            },
            "isRevoked": {
              "type": "bool",
              "id": 4
            },
            "authorities": {
              "rule": "repeated",
              "type": "CertificateSummary",
              "id": 5
            },
            "plaintextConnections": {
              "rule": "repeated",
              "type": "string",
              "id": 6
            },
            "plaintextCallers": {
              "rule": "repeated",
              "type": "RecentCaller",
              "id": 7
            },
            "anonymousCallers": {
              "rule": "repeated",
              "type": "RecentCaller",
              "id": 8
            }
          }
        },
        "CertificateSummary": {
          "fields": {
            "subject": {
              "type": "string",
              "id": 1
            },
            "serial": {
              "type": "string",
              "id": 2
            },
            "fingerprint": {
              "type": "string",
              "id": 3
            },
            "expiresAtMs": {
              "type": "uint64",
              "id": 4
            },
            "holders": {
              "rule": "repeated",
              "type": "string",
              "id": 5
            }
          }
        },
        "RecentCaller": {
          "fields": {
            "host": {
              "type": "string",
              "id": 1
            },
            "ageMs": {
              "type": "uint64",
              "id": 2
            }
          }
        },
        "QueueActivity": {
          "fields": {
            "queue": {
              "type": "string",
              "id": 1
            },
            "marks": {
              "keyType": "string",
              "type": "uint64",
              "id": 2
            },
            "rates": {
              "keyType": "string",
              "type": "Rates",
              "id": 3
            },
            "toStart": {
              "type": "Durations",
              "id": 4
            },
            "toDone": {
              "type": "Durations",
              "id": 5
            },
            "waitingWorkers": {
              "type": "uint32",
              "id": 6
            },
            "depths": {
              "keyType": "string",
              "type": "uint64",
              "id": 7
            },
            "oldestReadyAgeMs": {
              "type": "double",
              "id": 8
            }
          }
        },
        "Rates": {
          "fields": {
            "lastSecond": {
              "type": "double",
              "id": 1
            },
            "lastMinute": {
              "type": "double",
              "id": 2
            }
          }
        },
        "Durations": {
          "fields": {
            "counts": {
              "rule": "repeated",
              "type": "uint64",
              "id": 1
            },
            "sumMs": {
              "type": "double",
              "id": 2
            }
          }
        },
        "Caller": {
          "oneofs": {
            "_door": {
              "oneof": [
                "door"
              ]
            }
          },
          "fields": {
            "address": {
              "type": "string",
              "id": 1
            },
            "door": {
              "type": "Door",
              "id": 2,
              "options": {
                "proto3_optional": true
              }
            }
          }
        },
        "Figure": {
          "fields": {
            "machine": {
              "type": "string",
              "id": 1
            },
            "name": {
              "type": "string",
              "id": 2
            },
            "value": {
              "type": "uint64",
              "id": 3
            }
          }
        },
        "Foreigner": {
          "fields": {
            "server": {
              "type": "string",
              "id": 1
            },
            "clusterId": {
              "type": "string",
              "id": 2
            },
            "address": {
              "type": "string",
              "id": 3
            },
            "isAnswer": {
              "type": "bool",
              "id": 4
            },
            "lastMetWallMs": {
              "type": "uint64",
              "id": 5
            }
          }
        },
        "Counters": {
          "fields": {
            "leaseReads": {
              "type": "uint64",
              "id": 1
            },
            "quorumReads": {
              "type": "uint64",
              "id": 2
            },
            "boundedReads": {
              "type": "uint64",
              "id": 3
            },
            "localReads": {
              "type": "uint64",
              "id": 4
            },
            "refusedReads": {
              "type": "uint64",
              "id": 5
            },
            "readRounds": {
              "type": "uint64",
              "id": 6
            },
            "messagesSent": {
              "type": "uint64",
              "id": 7
            },
            "messagesByKind": {
              "keyType": "string",
              "type": "uint64",
              "id": 8
            },
            "messagesDropped": {
              "type": "uint64",
              "id": 9
            },
            "messagesDelayed": {
              "type": "uint64",
              "id": 10
            },
            "idempotencyKeys": {
              "type": "uint64",
              "id": 30
            },
            "idempotencyBytes": {
              "type": "uint64",
              "id": 31
            },
            "idempotencyWindowMs": {
              "type": "double",
              "id": 32
            },
            "logSyncs": {
              "type": "uint64",
              "id": 33
            }
          }
        }
      }
    },
    "raft": {
      "nested": {
        "Raft": {
          "methods": {
            "ServeClient": {
              "requestType": "ServeClientArgs",
              "responseType": "ServeClientReply"
            }
          }
        },
        "ServeClientArgs": {
          "fields": {
            "Request": {
              "type": "string",
              "id": 1
            }
          }
        },
        "ServeClientReply": {
          "fields": {
            "Data": {
              "type": "string",
              "id": 1
            },
            "LeaderID": {
              "type": "string",
              "id": 2
            },
            "Success": {
              "type": "bool",
              "id": 3
            }
          }
        }
      }
    }
  }
};
