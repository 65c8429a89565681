#include "textflag.h"

// func multiplyWithAVX2(target *int16, codes, scales *byte, blocks int) int64
TEXT ·multiplyWithAVX2(SB), NOSPLIT, $0-40
	MOVQ  target+0(FP), DI
	MOVQ  codes+8(FP), SI
	MOVQ  scales+16(FP), BX
	MOVQ  blocks+24(FP), CX
	VPXOR Y0, Y0, Y0 // four sums of 64 bits

block:
	// Y1 gets eight sums of 32 bits, of eight products each.
	VPMOVSXBW (SI), Y1
	VPMOVSXBW 16(SI), Y2
	VPMOVSXBW 32(SI), Y3
	VPMOVSXBW 48(SI), Y4
	VPMADDWD  (DI), Y1, Y1
	VPMADDWD  32(DI), Y2, Y2
	VPMADDWD  64(DI), Y3, Y3
	VPMADDWD  96(DI), Y4, Y4
	VPADDD    Y2, Y1, Y1
	VPADDD    Y4, Y3, Y3
	VPADDD    Y3, Y1, Y1

	// VPMULDQ reads the lower half of each 64 bits, so add the upper half to it.
	VPSRLQ       $32, Y1, Y2
	VPADDD       Y2, Y1, Y1
	VPBROADCASTB (BX), Y2
	VPSRLQ       $56, Y2, Y2
	VPMULDQ      Y2, Y1, Y1
	VPADDQ       Y1, Y0, Y0

	ADDQ $128, DI
	ADDQ $64, SI
	INCQ BX
	DECQ CX
	JNZ  block

	VEXTRACTI128 $1, Y0, X1
	VPADDQ       X1, X0, X0
	VPSRLDQ      $8, X0, X1
	VPADDQ       X1, X0, X0
	VMOVQ        X0, AX
	VZEROUPPER
	MOVQ         AX, ret+32(FP)
	RET
