cimport cython

cimport engine.raft.entries as entries
from engine.raft.entries cimport Position, Run
from engine.raft.log_view cimport LogView
from engine.raft.messages cimport AppendRequest, AppendResponse
from engine.raft.replica cimport Replica

cdef object _UNTRUSTED


@cython.locals(position=Position, run=Run, term="long long")
cpdef bint is_well_formed(AppendRequest request) except -1

@cython.locals(log=LogView, position=Position, run=Run)
cpdef receive(Replica replica, AppendRequest request)

cdef _learn_commit(Replica replica, Position commit)

@cython.locals(log=LogView, end=Position)
cdef bint _receive_run(Replica replica, Position position, Run run) except -1

@cython.locals(log=LogView)
cpdef receive_heartbeat(Replica replica, heartbeat)

cpdef send_append_response(Replica replica, rejection)
cpdef wake_leader(Replica replica, leader)
