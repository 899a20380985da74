cimport cython

cimport engine.net.exchange as net_exchange
cimport engine.net.frames as net_frames
cimport engine.net.output as net_output
cimport engine.net.shared as net_shared
cimport engine.net.traffic as net_traffic
cimport engine.net.turns as net_turns

cdef object _SERVING, _DRAINING, _PEER_CLOSED, _CLOSING, _CLOSED
cdef long long _SEND_BYTES


cdef class FrameConnection:
    cdef public object listener
    cdef public object peer_host
    cdef public int peer_port
    cdef public long long last_tick
    cdef public net_shared.NetShared _shared
    cdef public object _limits
    cdef long long _in_flight_max
    cdef long long _queued_bytes_max
    cdef object _owner
    cdef public object _transport
    cdef public net_output.Output _output
    cdef public net_frames.FrameSplitter _splitter
    cdef public net_exchange.ResponseQueue _responses
    cdef public list _backlog
    cdef bint _awaits_turn
    cdef double _serves_from
    cdef object _step
    cdef long long _charged_bytes
    cdef long long _incoming_bytes
    cdef object _unparsed
    cdef bint _receiving_in_place
    cdef public bint _paused
    cdef public object state
    cdef public object close_reason
    cdef public bint encrypted
    cdef public net_turns.Turns turns
    cdef public net_traffic.Usage usage
    cdef bint _in_callback
    cdef bint _resuming
    cdef bint _dirty
    cdef bint _waiting_for_memory
    cdef double _paused_until
    cdef long long _stall_tick
    cdef long long _stall_progress

    cpdef frame_received(self, bytearray frame)

    cpdef expect(self, net_exchange.Exchange exchange)

    cpdef resume_backlog(self)

    @cython.locals(freed="Py_ssize_t")
    cpdef request_completed(self, net_exchange.Exchange exchange)

    cpdef flush(self)

    cdef bint _is_closing(self) except -1

    cpdef run_in_turn(self, step)

    cdef list _take_backlog(self)

    cdef _request_turn(self)

    cdef bint _claim_turn(self) except -1

    @cython.locals(began=double)
    cdef _run_step(self, step)

    @cython.locals(began=double)
    cdef _send_in_turn(self)

    @cython.locals(output=net_output.Output)
    cdef _send(self, long long bytes_max)

    @cython.locals(frames="list", splitter=net_frames.FrameSplitter, used="Py_ssize_t")
    cdef _split_frames(self, data, Py_ssize_t end)

    cdef _serve(self, list frames)

    cdef _start_and_flush(self, list frames)

    @cython.locals(responses=net_exchange.ResponseQueue, count="Py_ssize_t", started="Py_ssize_t", began="double")
    cdef _start(self, list frames)

    cdef _charge_output(self, long long unread)

    cdef _reset_stall_timer(self)

    cdef long long _progress(self) except -1
