/*
 * Election, reconfiguration, state loss and recovery, as in src/proto/raft. Run tests/model/check.
 *
 * As in the TLA+ specification of MongoRaftReconfig, a message is a step that involves two servers.
 * Votes and acknowledgments are collected one by one, so they outlive the state of their sender.
 * There is no time: PreVote, CheckQuorum and leases only restrict these steps. The assertions are:
 *
 *   one_leader    No term has two leaders.
 *   not_deposed   A leader has no quorum once its generation has elected a later one, so fencing
 *                 tokens increase.
 *   above_seen    A recovery exceeds the term of a reachable server.
 *
 * N, TERMS, VERSIONS, LOSSES and RECOVERIES bound the search. WITHOUT removes one of these rules:
 */
#define ONE_VOTE 1          /* one vote per term; also what a malicious voter can break */
#define CONFIG_CHECK 2      /* no vote for a candidate with an older configuration */
#define QUORUMS_OVERLAP 3   /* quorums of consecutive configurations intersect */
#define CONFIG_QUORUM 4     /* Q1: a quorum has the previous configuration */
#define TERM_QUORUM 5       /* Q2: that quorum is in the leader's term */
#define CONFIG_TERM 6       /* a new leader reissues the configuration in its term */
#define PROOF 7             /* only a leader can issue a configuration */
#define NO_BOOTSTRAP 8      /* only `init` bootstraps */
#define ABSTAIN 9           /* no votes after state loss */
#define ADMISSION 10        /* admission waits for a new configuration to commit */
#define OWN_GENERATION 11   /* a generation is unique to its hub */
#define NEWER_GENERATION 12 /* and above those of reachable servers */
#define unless_removed(rule, condition) (WITHOUT == rule || (condition))

#define FOLLOWER 0
#define CANDIDATE 1
#define LEADER 2
#define SPAN (TERMS + 1) /* terms per generation */

typedef Server {
  byte term, role;
  bool voted, lost;
  byte config_term, version, voters; /* sets of servers are bit masks */
  byte support;                      /* votes, or acknowledgments of the configuration */
  byte ticket_term, ticket_version   /* the leader's record of our request for admission */
}
Server s[N];
byte elected[N * (RECOVERIES + 1)]; /* per generation, the set of terms that had a leader */
byte losses, recovered, first_voters;
hidden byte k, one_leader, not_deposed, above_seen;

#define only(i) (1 << (i))
#define size(m) (((m) & 1) + ((m) >> 1 & 1) + ((m) >> 2 & 1) + ((m) >> 3 & 1))
#define has_quorum(i, m) (2 * size((m) & s[i].voters) > size(s[i].voters))
#define overlap(a, b) (size(a) / 2 + size(b) / 2 + 2 > size((a) | (b)))
#define generation(i) (s[i].term / SPAN)
#define config(i) (s[i].config_term * 16 + s[i].version)
#define is_committed(i) (s[i].role == LEADER && has_quorum(i, s[i].support))
#define follows(j, i) (s[j].term == s[i].term && config(j) == config(i))
#define supports(j, i) ((follows(j % N, i) && !s[j % N].lost) << j % N)
#define followers(i) (supports(0, i) | supports(1, i) | supports(2, i) | supports(3, i))

inline step_down(x) { s[x].role = FOLLOWER; s[x].support = 0 }
inline forget_ticket(x) { s[x].ticket_term = 0; s[x].ticket_version = 0 }

inline update_term(x, new_term) {
  if
  :: new_term > s[x].term -> s[x].term = new_term; s[x].voted = false; step_down(x); forget_ticket(x)
  :: else
  fi
}

inline reset(x, new_term, members) {
  s[x].term = new_term; s[x].voted = false; step_down(x); forget_ticket(x);
  s[x].config_term = new_term; s[x].version = 0; s[x].voters = members
}

inline reconfig(target) {
  d_step {
    s[i].role == LEADER && s[i].version < VERSIONS && ((target) & only(i)) &&
    unless_removed(CONFIG_QUORUM, is_committed(i)) &&
    unless_removed(QUORUMS_OVERLAP, overlap(s[i].voters, target));
    s[i].voters = target; s[i].version++; s[i].support = only(i)
  }
}

proctype server(byte i) {
end:
  do
  :: d_step { /* campaign, after a timeout or a leadership transfer */
       !s[i].lost && (s[i].voters & only(i)) && s[i].term % SPAN < TERMS;
       s[i].term++; s[i].voted = true; s[i].role = CANDIDATE; s[i].support = only(i)
     }
  :: d_step { /* BecomeLeader */
       s[i].role == CANDIDATE && has_quorum(i, s[i].support);
       one_leader = !(elected[generation(i)] & only(s[i].term % SPAN));
       assert(one_leader);
       elected[generation(i)] = elected[generation(i)] | only(s[i].term % SPAN);
       s[i].role = LEADER; s[i].support = only(i);
       s[i].config_term = (WITHOUT == CONFIG_TERM -> s[i].config_term : s[i].term)
     }
  :: d_step { /* act as Master */
       s[i].role == LEADER && has_quorum(i, followers(i));
       not_deposed = elected[generation(i)] < only(s[i].term % SPAN + 1);
       assert(not_deposed)
     }
  :: reconfig(s[i].voters)
  :: reconfig(only(i))
  :: d_step { /* lose the state, or restore the oldest backup */
       losses < LOSSES;
       losses++;
       k = (WITHOUT == NO_BOOTSTRAP -> only(i) : first_voters);
       reset(i, 0, k);
       s[i].lost = WITHOUT != ABSTAIN && WITHOUT != NO_BOOTSTRAP
     }
  :: d_step { /* accept an invented configuration */
       WITHOUT == PROOF && s[i].role == FOLLOWER && s[i].version < VERSIONS;
       s[i].version++; s[i].voters = only(i)
     }
  od
}

proctype link(byte i, j) {
end:
  do
  :: d_step { /* j votes for i */
       s[i].role == CANDIDATE && generation(i) == generation(j) && !s[j].lost &&
       (s[i].voters & only(j)) && unless_removed(CONFIG_CHECK, config(i) == config(j)) &&
       (s[j].term < s[i].term || s[j].term == s[i].term && unless_removed(ONE_VOTE, !s[j].voted));
       update_term(j, s[i].term);
       s[j].voted = true; s[i].support = s[i].support | only(j)
     }
  :: d_step { /* UpdateTerms */
       generation(i) == generation(j) && s[i].term > s[j].term;
       update_term(j, s[i].term)
     }
  :: d_step { /* SendConfig */
       config(i) > config(j);
       s[j].lost = s[j].lost || generation(i) != generation(j);
       step_down(j); update_term(j, s[i].config_term);
       s[j].config_term = s[i].config_term; s[j].version = s[i].version; s[j].voters = s[i].voters
     }
  :: d_step { /* j acknowledges a heartbeat */
       s[i].role == LEADER && !s[j].lost && (s[i].voters & only(j)) && config(j) == config(i) &&
       unless_removed(TERM_QUORUM, s[j].term == s[i].term);
       s[i].support = s[i].support | only(j)
     }
  :: reconfig((s[i].voters ^ only(j)))
  :: d_step { /* j requests admission */
       s[i].role == LEADER && s[j].lost && follows(j, i) && s[j].ticket_term != s[i].term;
       s[j].ticket_term = s[i].term; s[j].ticket_version = s[i].version + 1
     }
  :: d_step { /* i admits j */
       is_committed(i) && s[j].lost && follows(j, i) && s[j].ticket_term == s[i].term &&
       unless_removed(ADMISSION, s[i].version >= s[j].ticket_version);
       s[j].lost = false; forget_ticket(j)
     }
  :: d_step { /* `hub recover` on i, which reaches j. A hub that forgets a recovery can repeat its
                 generation, which is a documented limitation, so each recovers at most once. */
       size(recovered) < RECOVERIES && !(recovered & only(i));
       recovered = recovered | only(i);
       k = (WITHOUT != NEWER_GENERATION && s[j].term > s[i].term -> generation(j) : generation(i));
       k = (k / N + 1) * N + (WITHOUT == OWN_GENERATION -> 0 : i);
       reset(i, k * SPAN, only(i));
       s[i].lost = false;
       above_seen = s[i].term > s[j].term;
       assert(above_seen)
     }
  od
}

init {
  byte n;
  atomic {
    select(n : 1 .. N);
    first_voters = only(n) - 1;
    for (n : 0 .. N * N - 1) {
      if
      :: n / N == n % N -> s[n / N].voters = first_voters; run server(n / N)
      :: else -> run link(n / N, n % N)
      fi
    }
  }
}
