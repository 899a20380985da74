cimport cython

from engine.raft.log_view cimport LogView
from engine.raft.replica cimport Replica

cdef object _UNTRUSTED


cpdef bint is_well_formed(request) except -1

@cython.locals(log=LogView)
cpdef receive(Replica replica, request)

cdef _learn_commit(Replica replica, commit)

@cython.locals(log=LogView)
cdef bint _receive_run(Replica replica, position, run) except -1

@cython.locals(log=LogView)
cpdef receive_heartbeat(Replica replica, heartbeat)

cpdef send_append_response(Replica replica, rejection)
cpdef wake_leader(Replica replica, leader)
